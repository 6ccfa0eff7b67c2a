# Completion of strowger and strowgerd for fish.
function __strowger_words
    /usr/lib/strowger/complete (commandline -opc) "$(commandline -ct)"
end
for program in strowger strowgerd
    complete -c $program -n 'count (__strowger_words) >/dev/null' -f -a '(__strowger_words)'
end
