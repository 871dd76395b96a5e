"""Self-signed certificates for listeners on the loopback interface."""

from support.daemon import run


def self_signed(certificate, key, kind="ed25519", name="test", hosts="IP:127.0.0.1", days=30):
    """Writes both files, and returns their paths."""
    curve = ["-pkeyopt", "ec_paramgen_curve:P-256"] if kind == "ec" else []
    run("openssl", "req", "-x509", "-newkey", kind, *curve, "-nodes", "-days", str(days),
        "-subj", f"/CN={name}", "-addext", f"subjectAltName={hosts}",
        "-out", certificate, "-keyout", key, check=True)
    return certificate, key
