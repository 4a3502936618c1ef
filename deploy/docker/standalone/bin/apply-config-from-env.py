#!/bin/bash
# Writes variables of the environment into files of settings. It has the name of Pulsar's script, and needs no Python.
# PULSAR_PREFIX_name always counts; a variable without the prefix only if the file has a setting of its name.
set -euo pipefail
prefix=PULSAR_PREFIX_
(($#)) || { echo "usage: $0 FILE..." >&2 && exit 2; }

declare -A given
while IFS= read -r -d '' variable; do
  given[${variable%%=*}]=${variable#*=}
done < <(env -0)

# Values are not shown, since they may be secrets.
write() {
  [[ $2 != *$'\n'* ]] || { echo "$0: the value of $1 has several lines" >&2 && exit 1; }
  text+="$1=$2"$'\n'
  written[$1]=1
  echo "[$file] $1 is set from the environment"
}

for file; do
  declare -A written=()
  text=
  while IFS= read -r line || [[ -n $line ]]; do
    name=
    [[ ! $line =~ ^[[:space:]]*([^#=[:space:]]+)[[:space:]]*= ]] || name=${BASH_REMATCH[1]}
    # The line of a setting whose default is derived from the container's limits is a comment.
    [[ ! $line =~ ^#\ ([a-z][A-Za-z]+MB)=[0-9]+$ ]] || name=${BASH_REMATCH[1]}
    if [[ -n $name && -n ${given[$prefix$name]+set}${given[$name]+set} ]]; then
      write "$name" "${given[$prefix$name]-${given[$name]}}"
    else
      text+=$line$'\n'
    fi
  done <"$file"
  for variable in "${!given[@]}"; do
    if [[ $variable == "$prefix"?* && -z ${written[${variable#"$prefix"}]:-} ]]; then
      write "${variable#"$prefix"}" "${given[$variable]}"
    fi
  done
  # A file that is mounted read-only is no error while nothing changes.
  ((${#written[@]} == 0)) || printf %s "$text" >"$file"
done
