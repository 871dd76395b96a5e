# For scripts that run the programs: builds canopyd and canopy below build/.

# Turns Ninja's output into one line every 20 s, also while a long step runs. Errors pass through.
report_progress() {
    local line="" part status steps="" due=$((SECONDS + 20)) started=$SECONDS
    while :; do
        status=0
        IFS= read -r -t 1 part || status=$?
        line+=$part
        ((status == 0 || status > 128)) || break  # above 128, the read has timed out
        if ((status == 0)); then
            if [[ $line =~ ^\[([0-9]+)/([0-9]+)\] ]]; then
                steps=", ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} steps done"
            elif [[ $line != "ninja: no work to do." ]]; then
                printf '%s\n' "$line"
            fi
            line=""
        fi
        if ((SECONDS >= due)); then
            echo "building: $((SECONDS - started)) s$steps"
            due=$((SECONDS + 20))
        fi
    done
}

# Prints how many compilers may run at once: one for each core and for each 1.75 GiB of memory.
compile_jobs() {
    local bytes limit file jobs
    bytes=$(($(awk '/^MemTotal:/ { print $2 }' /proc/meminfo) * 1024))
    # A container can have less than the machine.
    for file in /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; do
        limit=$(cat "$file" 2>/dev/null || true)
        if [[ $limit =~ ^[0-9]+$ ]] && ((limit < bytes)); then bytes=$limit; fi
    done
    jobs=$((bytes / (1792 << 20)))
    ((jobs <= $(nproc))) || jobs=$(nproc)
    echo $((jobs > 0 ? jobs : 1))
}

# build_programs NAME [PRESET [CMAKE_OPTION...]]: what goes wrong is in build/NAME.log, and printed.
build_programs() {
    local log=build/$1.log preset=${2:-release}
    local build=(cmake --build "build/$preset" -j "$(compile_jobs)" --target canopyd canopy)
    mkdir -p build
    [[ -x build/$preset/bin/canopyd ]] || echo "building: the first time takes some minutes" >&2
    cmake --preset "$preset" "${@:3}" >"$log" 2>&1 || { cat "$log" >&2; exit 1; }
    if [[ -t 2 ]]; then
        "${build[@]}" >&2
    else
        (set -o pipefail; "${build[@]}" | report_progress >&2)
    fi
}
