# shellcheck shell=bash
# Records the phases of a test run and its logs in build/last-run, where .ci/run continues the
# record of scripts/test.

# shellcheck source=scripts/lib/test_groups.sh
source "$(dirname "${BASH_SOURCE[0]}")/test_groups.sh"

readonly record=build/last-run

begin_run() {
    rm -rf $record
    mkdir -p $record
}

# phase NAME COMMAND...
phase() {
    local since=$SECONDS
    printf '\n==> %s\n' "$1"
    "${@:2}"
    printf '%7d s  %s\n' $((SECONDS - since)) "$1" | tee -a $record/phases
}

# keep_logs NAME BUILD GROUP...: adds the latest results of these groups to the report.
keep_logs() {
    local group
    for group in "${@:3}"; do
        cp "$2/test-groups/$group/ctest.log" "$record/$1-$group.log"
    done
}

# Fails if summarize_tests does.
report_run() {
    printf '\nSlowest tests:\n'
    list_slowest_tests 20 $record/*.log
    printf '\nPhases:\n'
    awk '{ print; total += $1 } END { printf "%7d s  in all\n\n", total }' $record/phases
    summarize_tests $record/*.log
}
