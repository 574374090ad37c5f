# bash completion for hivemind. `hivemind complete` prints the candidates.
_hivemind() {
    local line word name before candidates
    line=${COMP_LINE:0:COMP_POINT}
    word=${line##* }
    # bash splits words at = and :, and replaces only the text after them.
    before=${word%"${word##*[=:]}"}
    COMPREPLY=()
    candidates=$(hivemind complete -- "$line" 2>/dev/null)
    while IFS=$'\t' read -r name _; do
        case $name in
        '') ;;
        '<files>') compopt -o default ;;
        *)
            COMPREPLY+=("${name#"$before"}")
            if [[ $name == *= ]]; then compopt -o nospace; fi
            ;;
        esac
    done <<<"$candidates"
}
complete -F _hivemind hivemind
