"""Formats a program's help as a completion script for bash."""

import re
import shlex

from harness.manuals.help_text import Command, Entry

TEMPLATE = """# shellcheck shell=bash
# Generated from the help of PROGRAM.
_PROGRAM() {
TABLES
    local command=PROGRAM option='' word choices current=$2
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [[ -n $option ]]; then
            [[ $word == = ]] || option=''
        elif [[ -n ${values["$command $word"]+set} ]]; then
            option="$command $word"
        else
            command=${children["$command $word"]-$command}
        fi
    done
    if [[ -n $option ]]; then
        choices=${values[$option]}
    elif [[ $current == -* ]]; then
        choices=${options[$command]}
    else
        choices=${subcommands[$command]}
    fi
    mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$current")
}
complete -o default -F _PROGRAM PROGRAM
"""


def declare(name: str, table: dict[str, str]) -> str:
    rows = (f"        [{shlex.quote(key)}]={shlex.quote(text)}\n" for key, text in table.items())
    return f"    local -A {name}=(\n{''.join(rows)}    )"


def choices(option: Entry) -> str:
    return " ".join(word for word in option.value.split("|") if re.fullmatch("[a-z-]+", word))


def bash_completion(commands: list[Command]) -> str:
    children, subcommands, options, values = {}, {}, {}, {}
    accepted: dict[tuple[str, ...], dict[str, Entry]] = {(): {}}
    for command in commands:
        path = " ".join(command.words)
        own = {name: option for option in command.options for name in option.names}
        usable = accepted[command.words] = accepted[command.words[:-1]] | own
        options[path] = " ".join(usable)
        subcommands[path] = " ".join(entry.names[0] for entry in command.subcommands)
        values.update({f"{path} {name}": choices(option) for name, option in usable.items()
                       if option.value})
        children.update({f"{path} {name}": f"{path} {entry.names[0]}"
                         for entry in command.subcommands for name in entry.names})
    tables = [declare("children", children), declare("subcommands", subcommands),
              declare("options", options), declare("values", values)]
    return TEMPLATE.replace("PROGRAM", commands[0].words[0]).replace("TABLES", "\n".join(tables))
