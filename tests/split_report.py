"""split_report.py JUNIT.xml PREFIX: splits pytest's report by test file, for run.sh. Writes the log PREFIX-NAME.log for
each file test_NAME.py, and prints a line `ok|FAIL|skip PATH NAME`."""

import sys
from xml.etree import ElementTree


def write_case(log, name, case):
    """Writes the result and the output of one test function to `log`, and returns its verdict."""
    problems = [*case.findall("failure"), *case.findall("error")]
    skipped = case.find("skipped")
    if skipped is not None and not problems:
        print(f"skipped {name} {case.get('name')}: {skipped.get('message')}", file=log)
        return "skip"
    verdict = "FAIL" if problems else "ok"
    print(f"{verdict} {case.get('name')} {case.get('time')} s", file=log)
    for element in *problems, *case.findall("system-out"), *case.findall("system-err"):
        print(element.text or "", file=log)
    return verdict


def main(report, prefix):
    modules = {}
    for case in ElementTree.parse(report).iter("testcase"):
        # A file that cannot be imported has its dotted path in `name`.
        if module := case.get("classname") or case.get("name"):
            modules.setdefault(module, []).append(case)
    for module, cases in modules.items():
        name = module.rpartition(".")[2].removeprefix("test_")
        with open(f"{prefix}-{name}.log", "w", encoding="utf-8") as log:
            verdicts = {write_case(log, name, case) for case in cases}
        verdict = next(verdict for verdict in ("FAIL", "ok", "skip") if verdict in verdicts)
        print(verdict, module.replace(".", "/") + ".py", name)


if __name__ == "__main__":
    main(*sys.argv[1:])
