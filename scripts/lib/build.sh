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

# build_programs NAME [PRESET]: what goes wrong is in build/NAME.log, and printed.
build_programs() {
    local log=build/$1.log preset=${2:-release}
    local build=(cmake --build "build/$preset" -j "$(nproc)" --target canopyd canopy)
    mkdir -p build
    [[ -x build/$preset/bin/canopyd ]] || echo "building: the first time takes some minutes" >&2
    cmake --preset "$preset" >"$log" 2>&1 || { cat "$log" >&2; exit 1; }
    if [[ -t 2 ]]; then
        "${build[@]}" >&2
    else
        (set -o pipefail; "${build[@]}" | report_progress >&2)
    fi
}
