# shellcheck shell=bash
# Runs the tests of a build in two concurrent groups and counts the results.
#
# Tests labelled realtime-* mostly wait for timers and sockets. All others only compute, so they run
# at a low priority and use the processor time that the first group leaves idle.

# shellcheck source=scripts/lib/sanitizers.sh
source "$(dirname "${BASH_SOURCE[0]}")/sanitizers.sh"

# run_test_group BUILD NAME NICENESS CTEST_ARGUMENT...
run_test_group() {
    local directory=$1/test-groups/$2 niceness=$3
    local reports=$directory/sanitizer-reports report
    shift 3
    rm -rf "$reports"
    # Two ctest processes cannot share a directory.
    mkdir -p "$directory" "$reports"
    : >"$directory/ctest.log"
    echo 'subdirs("../..")' >"$directory/CTestTestfile.cmake"
    with_sanitizer_reports "$reports" \
        nice -n "$niceness" ctest --test-dir "$directory" --output-on-failure --no-tests=ignore \
        --output-log "$directory/ctest.log" "$@" </dev/null ||
        echo "ctest exited with status $?" >>"$directory/ctest.log"
    list_sanitizer_reports "$reports" | while read -r report; do
        head -n 100 "$report"
        echo "sanitizer report $report" >>"$directory/ctest.log"
    done
}

# run_test_groups BUILD CTEST_ARGUMENT...
run_test_groups() {
    local build=$1 cores realtime_jobs in_turn=${CANOPY_TEST_FULL:-}
    shift
    cores=$(nproc)
    # More would starve the daemons, whose timers assume that they get a core promptly.
    realtime_jobs=$((cores + 3))
    if grep -qs '^CANOPY_SANITIZE:STRING=.' "$build/CMakeCache.txt"; then
        realtime_jobs=$cores
        in_turn=1
    fi
    # Long or instrumented real-time tests keep every core busy, and the others would time out.
    if [[ $in_turn == 1 ]]; then
        run_test_group "$build" realtime 0 -L realtime -j "${CANOPY_TEST_JOBS:-$realtime_jobs}" "$@"
        run_test_group "$build" compute 0 -LE realtime -j "$cores" "$@"
        return
    fi
    # Unlike background jobs, both sides of a pipeline receive Ctrl-C.
    {
        run_test_group "$build" compute 15 -LE realtime -j "$cores" "$@" >&3 |
            run_test_group "$build" realtime 0 -L realtime \
                -j "${CANOPY_TEST_JOBS:-$realtime_jobs}" "$@"
    } 3>&1
}

# list_slowest_tests COUNT CTEST_LOG...
list_slowest_tests() {
    awk '/^ *[0-9]+\/[0-9]+ +Test +#[0-9]+: .* sec$/ { printf "%7.0f s  %s\n", $(NF - 1), $4 }' \
        "${@:2}" | sort -rns | sed -n "1,$1p"
}

# summarize_tests CTEST_LOG...: fails if a test failed, ctest itself failed, a sanitizer found
# something, or there was no test. Failures come last, with the end of their output, because a CI
# service may show only the end of a log.
summarize_tests() {
    awk -v shown_lines=40 '
        /^ *[0-9]+\/[0-9]+ +Test +#[0-9]+: / || /^ +Start +[0-9]+: / || /^[0-9]+% tests passed/ {
            collecting = 0
        }
        collecting && NF { output[failed, ++lines[failed]] = substr($0, 1, 300) }
        /^ *[0-9]+\/[0-9]+ +Test +#[0-9]+: / {
            if (/ Passed +[0-9.]+ sec$/) passed++
            else if (/\*\*\*Skipped/) { skipped++; print "skipped: " $4 }
            else if (/\(Disabled\)/) { skipped++; print "skipped: " $4 " (needs --full)" }
            else {
                failure[++failed] = $4 " (" FILENAME ")"
                has_failure[FILENAME] = collecting = 1
            }
        }
        /^ctest exited with status/ && !has_failure[FILENAME] {
            failure[++failed] = $0 " (" FILENAME ")"
        }
        /^sanitizer report / { failure[++failed] = $0 }
        END {
            for (test = 1; test <= failed; test++) {
                print "FAILED: " failure[test]
                for (line = 1; line <= lines[test]; line++)
                    if (lines[test] - line < shown_lines / failed) print "    " output[test, line]
            }
            none = passed + failed + skipped == 0
            if (none) print "no tests ran"
            printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
            exit failed > 0 || none
        }' "$@"
}
