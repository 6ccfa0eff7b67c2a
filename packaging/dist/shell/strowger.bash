# Completion of strowger and strowgerd for bash.
_strowger() {
    local words
    words=$(/usr/lib/strowger/complete "$1" "${COMP_WORDS[@]:1:COMP_CWORD}" | cut -f1)
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$2")
}
complete -o default -F _strowger strowger strowgerd
