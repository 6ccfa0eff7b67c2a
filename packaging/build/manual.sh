#!/usr/bin/env bash
# Generates a man page from a Strowger binary's --help output.
#
#   packaging/build/manual.sh PROGRAM SECTION
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: packaging/build/manual.sh PROGRAM SECTION" >&2; exit 2; }
program=$1
name=$(basename "$program")

# The help also shows the values that the environment gives to options.
help_text() { env -i "$program" "$@" --help; }

# Turns a help text into the body of a page. `known` is a help text whose options are left out.
body() {
    awk -v known="$1" '
        function plain(text) {
            gsub(/\\/, "\\e", text)
            gsub(/-/, "\\-", text)
            return text ~ /^[.\047]/ ? "\\&" text : text
        }
        # An option or argument, and the first words about it, stand two spaces apart.
        function item(line, at) {
            sub(/^ +/, "", line)
            at = index(line, "  ")
            return at ? substr(line, 1, at - 1) : line
        }
        BEGIN { while ((getline line < known) > 0) if (line ~ /^ +-/) left_out[item(line)] = 1 }
        /^Usage:/ { sub(/^Usage: /, ""); print ".PP\n.B " plain($0); next }
        /^[A-Z][a-z]+:$/ { part = $0; next }
        part == "Commands:" { next }
        /^ *$/ { gap = 1; next }
        part == "" { if (gap) print ".PP"; gap = 0; print plain($0); next }
        /^ ? ? ? ? ? ?[-<[]/ {
            name = item($0)
            skip = name in left_out
            gap = 0
            if (skip) next
            print ".TP\n.B " plain(name)
            sub(/^ +/, "")
            $0 = substr($0, length(name) + 1)
        }
        skip { next }
        {
            sub(/^ +/, "")
            if ($0 == "") next
            if (gap) print ".IP"
            else if (/^- /) print ".br"
            gap = 0
            print plain($0)
        }'
}

# The words under "Commands:" in a help text.
commands() { awk '/^Commands:/ { on = 1; next } /^$/ { on = 0 } on && /^  [a-z]/ { print $1 }'; }

# One part for each command that does something.
parts() {
    local text command
    text=$(help_text "$@")
    mapfile -t found < <(commands <<<"$text")
    if [ ${#found[@]} -eq 0 ]; then
        printf '.SS "%s"\n' "$name $*"
        body "$top" <<<"$text"
        return
    fi
    for command in "${found[@]}"; do
        [ "$command" = help ] || parts "$@" "$command"
    done
}

top=$(mktemp)
trap 'rm -f "$top"' EXIT
help_text >"$top"
version=$(env -i "$program" --version)

printf '.TH %s %s "" "%s"\n' "${name^^}" "$2" "$version"
printf '.SH NAME\n%s \\- %s\n' "$name" "$(sed "s/^$name: //; q" "$top")"
printf '.SH SYNOPSIS\n.B %s [OPTIONS] <COMMAND>\n.SH OPTIONS\n' "$name"
sed '1,/^Usage:/d' "$top" | body /dev/null
printf '.SH COMMANDS\n'
parts
printf '.SH SEE ALSO\n/usr/share/doc/strowger\n'
