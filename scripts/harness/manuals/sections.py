"""The sections of the man pages that the programs' help does not contain."""

from harness.manuals.help_text import Entry

SOCKET = Entry("/run/canopy/control.sock",
               "The service's control socket. Members of the group canopy have full access.")
MANUAL = Entry("/usr/share/doc/canopy/", "The manual.")

SECTIONS = {
    "canopy": {
        "Exit status": [Entry("0", "Success."), Entry("1", "Failure."), Entry("2", "Usage error.")],
        "Signals": [
            Entry("SIGINT, SIGTERM", "End a running command, such as join or reply."),
        ],
        "Files": [
            Entry("$XDG_RUNTIME_DIR/canopy/control.sock, /tmp/canopy-UID/control.sock",
                  "The control socket of a daemon that you started yourself."),
            SOCKET, MANUAL,
        ],
    },
    "canopyd": {
        "Exit status": [
            Entry("0", "A graceful shutdown, or a successful check."),
            Entry("1", "The daemon could not start or continue, or was stopped by a second signal, "
                       "or a check found a problem."),
            Entry("2", "An invalid option or configuration, after which the service is not "
                       "restarted. With --check-store: the directory cannot be checked."),
        ],
        "Signals": [
            Entry("SIGHUP", "Rereads certificates, keys, revocation lists, credentials and token "
                            "files, but not the configuration. It never stops the daemon."),
            Entry("SIGTERM, SIGINT", "Hands the daemon's work over to other peers, and exits. "
                                     "A second signal stops it immediately."),
        ],
        "Files": [
            Entry("/etc/canopy/canopyd.toml",
                  "The service's configuration. Keep certificates, keys and tokens beside it, "
                  "readable by the group canopy."),
            Entry("/var/lib/canopy/", "The service's data directory."),
            SOCKET,
            Entry("/usr/share/canopy/alerts.yml", "Alerting rules for Prometheus."),
            MANUAL,
        ],
    },
}
