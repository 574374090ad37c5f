name: Bug report
description: Report behavior that is wrong or that differs from the manual.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Do not report a vulnerability here: use **Report a vulnerability** on the Security tab.
        Remove keys and tokens from everything that you paste.
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Include the commands, the YAML configuration, and the relevant part of nginx.conf.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: Expected and actual result
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Versions
      description: The output of `hivemind --version` and `nginx -v`, and your Linux distribution.
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: The output of `hivemind status`, `hivemind doctor` and `journalctl -u hivemind -n 100`.
      render: text
