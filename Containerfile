# An image with the two static programs and no key. The build context must contain:
#
#   hivemind, hivemind-lite   from the tarball that `./build.sh tarball` creates
#   passwd                    one line for the user that the node runs as: hivemind:x:900:900::/:
#
# docs/how-to/run-in-a-container.md has the complete procedure.
FROM scratch
COPY hivemind hivemind-lite /bin/
COPY passwd /etc/passwd
ENTRYPOINT ["/bin/hivemind"]
CMD ["run", "-c", "/etc/hivemind/hivemind.yaml"]
