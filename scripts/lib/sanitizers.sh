# shellcheck shell=bash
# Collects sanitizer reports in files. Tests kill their daemons and discard their output, so a
# report on standard error could go unnoticed.

# with_sanitizer_reports DIRECTORY COMMAND...: options already in the environment take precedence.
with_sanitizer_reports() {
    local log suppressions
    log="log_exe_name=1:log_path='$(realpath "$1")/report'"
    suppressions=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../tsan.supp")
    shift
    # A suppression can match the earlier access only if the history still holds its stack.
    ASAN_OPTIONS="$log:${ASAN_OPTIONS:-}" \
        UBSAN_OPTIONS="$log:print_stacktrace=1:${UBSAN_OPTIONS:-}" \
        TSAN_OPTIONS="$log:history_size=5:suppressions='$suppressions':${TSAN_OPTIONS:-}" \
        "$@"
}

# list_sanitizer_reports DIRECTORY: prints the files that hold a finding, not just a notice.
list_sanitizer_reports() {
    grep -rlE '(ERROR|WARNING|FATAL): [A-Za-z]+Sanitizer|runtime error:|CHECK failed' "$1" || true
}
