# move_directory SOURCE TARGET: renames a directory, for step_actions.c.
#
# mv falls back to copying on overlayfs. A mount point at or below the directory, such as a container volume,
# cannot be moved, so it is copied and emptied instead.
if grep -q " $1[/ ]" /proc/self/mountinfo; then
    cp -aT "$1" "$2" && find "$1" -depth -mindepth 1 -delete 2>/dev/null
    ! find "$1" ! -type d | grep -q .
else
    mv -T "$1" "$2"
fi
