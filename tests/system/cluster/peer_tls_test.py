"""Mutual TLS between daemons, with certificates from `canopy ca` and from OpenSSL."""

import io
import json
import signal
import socket
import ssl
import subprocess
import tarfile
import time
import unittest

from harness.paths import BIN
from support.cluster_case import ClusterCase, joins, tls_arguments
from support.daemon import run
from support.waiting import DEADLINE_S

OPENSSL_CA = """[ca]
default_ca = test
[test]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = supplied
"""


class TlsCase(ClusterCase):
    def openssl(self, words):
        result = run("openssl", *words.split(), cwd=self.pki)
        self.assertEqual(result.returncode, 0, result.stderr)

    def openssl_ca(self, issuer, words):
        (self.pki / "ca.cnf").write_text(OPENSSL_CA)
        (self.pki / "index").touch()
        self.openssl(f"ca -batch -config ca.cnf -cert {issuer}.pem -keyfile {issuer}.key {words}")

    def issue_with_openssl(self, name, request="", validity="-days 90", issuer="ca"):
        self.openssl(f"req -new -newkey ed25519 -nodes -keyout {name}.key -out {name}.csr "
                     f"-subj /CN={name} {request}")
        self.openssl_ca(issuer, f"-in {name}.csr -out {name}.pem {validity}")
        return tls_arguments(self.pki, name)

    def start_ring(self, names):
        peers = self.peers(names)
        for peer in peers:
            peer.launch(*self.certify(peer.name), *joins([] if peer is peers[0] else peers[:1]))
        self.wait_for_ring(*peers)
        return peers

    def assert_refusal(self, peer, kind, text):
        self.wait_for_log(peer, text)
        self.assertGreater(peer.counter(f"tls.refused.{kind}"), 0)

    def certificate_warnings(self, peer):
        findings = json.loads(peer.try_cli("doctor", "--json").stdout)["findings"]
        return [each["message"] for each in findings
                if (each["check"], each["severity"]) == ("certificate", "warning")]

    def reload(self, peer, outcome="tls.reloads"):
        before = peer.counter(outcome)
        peer.process.send_signal(signal.SIGHUP)
        self.wait(lambda: peer.counter(outcome) == before + 1, outcome)


class LinkTest(TlsCase):
    def test_identical_seeds_give_one_encrypted_ring(self):
        a, b, c = peers = self.peers(["a", "b.example", "Größe, " + "x" * 58])
        c.control = self.folder / "c.sock"
        for peer in peers:
            peer.launch(*self.certify(peer.name), *joins(peers))
        self.wait_for_ring(*peers)
        payload = "0123456789" * 90_000
        a.try_cli("create", "news", check=True)
        a.try_cli("publish", "news", "-", input=payload, check=True)
        for peer in peers:
            received = peer.try_cli("join", "news", "--last", "--count", "1").stdout
            self.assertTrue(received == payload + "\n")
            self.assertEqual(peer.counter("tls.links"), 2)
            self.assertEqual(peer.problems(), {})
        self.assertAlmostEqual(b.counter("tls.certificate_expiry"), time.time() + 365 * 86400,
                               delta=600)

    def test_bad_certificates_are_refused_in_both_directions(self):
        revoked = self.certify("revoked")
        self.ca("revoke", self.pki, "revoked")
        foreign = self.certify("untrusted", self.folder / "other")[2:6]
        expired = self.issue_with_openssl(
            "expired", validity="-startdate 20200101000000Z -enddate 20200102000000Z")
        cases = {"plaintext": ([], "certificate"),
                 "untrusted": (["--tls-ca", self.pki / "ca.pem", *foreign], "is not trusted"),
                 "expired": (expired, "has expired"),
                 "revoked": (revoked, "has been revoked"),
                 "wrong_name": (self.certify("z"), "is for the name 'z'")}
        (server,) = self.start_ring(["server"])
        (client,) = self.peers(["client"])
        bad_peers = self.peers(list(cases))
        client.launch(*self.certify("client"), *joins(bad_peers))
        for bad in bad_peers:
            arguments, text = cases[bad.name]
            bad.launch(*arguments, *joins([server]))
            self.assert_refusal(server, bad.name, text)
            if arguments:
                self.assert_refusal(client, bad.name, text)
            else:  # an unanswered handshake may have other causes, so it is not counted
                self.wait_for_log(client, text)
            self.wait_for_log(bad, text)
            self.assertIn(("outbound", "error"), bad.problems())
            if arguments:
                self.assertIn(text, run(*bad.command_with(*arguments, "--check-config")).stderr)
        self.assertEqual([peer.counter("link.established") for peer in (server, client)], [0, 0])

    def connect(self, peer):
        return self.enterContext(socket.create_connection(peer.address.split(":"), DEADLINE_S))

    def test_clients_without_a_certificate_or_tls_1_3_are_refused(self):
        (a,) = self.start_ring("a")
        context = ssl.create_default_context(cafile=self.pki / "ca.pem")
        for version, kind, text in ((ssl.TLSVersion.TLSv1_3, "no_certificate", "no certificate"),
                                    (ssl.TLSVersion.TLSv1_2, "other", "unsupported protocol")):
            context.maximum_version = version
            with (self.assertRaisesRegex(ssl.SSLError, "ALERT"),
                  context.wrap_socket(self.connect(a), server_hostname="a") as stream):
                stream.recv(1)
            self.assert_refusal(a, kind, text)

    def test_alternative_names_serve_clients_and_name_no_peer(self):
        a, alias = self.peers(["a", "alias"])
        arguments = self.certify("a")
        self.assertIn("--renew", self.ca("bundle", self.pki, "a", "--alt-name", "::1", status=1))
        names = [f"--alt-name={name}" for name in ("127.0.0.1", "0::1", "alias", "*.lb.test")]
        self.ca("issue", self.pki, "a", "--renew", *names)
        self.ca("issue", self.pki, "a", "--renew")
        self.ca("bundle", self.pki, "a", *names)
        for check in "hostname a", "hostname x.lb.test", "ip ::1":
            self.openssl(f"verify -x509_strict -CAfile ca.pem -verify_{check} a.pem")
        a.launch(*arguments, "--auto-reload", "--http", "127.0.0.1:0", "--http-allow-anonymous",
                 "--http-certificate", self.pki / "a.pem", "--http-key", self.pki / "a.key")
        self.wait(a.console_url, "the listener")
        status = (BIN / "canopy", "--server", a.console_url(), "--server-ca", self.pki / "ca.pem",
                  "status")
        self.assertEqual(run(*status).stderr, "")
        alias.launch(*arguments, *joins([a]))
        self.assert_refusal(a, "wrong_name", "is for the name 'a'")
        self.assertIn("no longer for 127.0.0.1",
                      self.ca("issue", self.pki, "a", "--renew", "--alt-name", "my_service"))
        self.wait(lambda: "is not for 127.0.0.1" in run(*status).stderr, "the reload")
        self.wait(lambda: a.counter("tls.reloads"), "the reload for peers")

    def test_a_revocation_closes_links_and_a_renewal_restores_them(self):
        a, b = self.start_ring("ab")
        self.ca("revoke", self.pki, "b")
        self.reload(a)
        self.assert_refusal(a, "revoked", "has been revoked")
        self.assertEqual(a.status()["links"], 0)
        self.ca("issue", self.pki, "b", "--renew", "--days", "7")
        self.reload(b)
        self.wait(lambda: a.counter("tls.links") == 1, "a new link")
        self.wait_for_ring(a, b)
        # The warning about the refusals lasts for five minutes, but there is no other.
        self.assertEqual(self.certificate_warnings(a), [])
        self.assertEqual([text for text in self.certificate_warnings(b)
                          if "tls.refused_by_peer" not in text], [])
        self.issue_with_openssl("b", validity="-startdate 20200101000000Z -days 7")
        self.reload(b)
        self.assertIn("peer 'b' expires", a.problems()["certificate", "warning"])

    def test_a_renewal_does_not_hide_that_the_ca_expires(self):
        self.ca("init", self.pki)
        self.openssl("req -new -key ca.key -subj /CN=old -out ca.csr -addext "
                     "basicConstraints=critical,CA:TRUE -addext subjectKeyIdentifier=hash")
        end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 10 * 86400))
        self.openssl_ca("ca", "-selfsign -notext -in ca.csr -out old.pem "
                              f"-startdate 20200101000000Z -enddate {end}")
        (self.pki / "old.pem").replace(self.pki / "ca.pem")
        self.assertIn("the CA expires at", self.ca("issue", self.pki, "a", "--renew"))
        a, = self.peers("a")
        a.launch(*tls_arguments(self.pki, "a"))
        self.wait_for_ring(a)
        self.assertIn("CA expires at", a.problems()["certificate", "warning"])

    def test_broken_files_leave_the_old_ones_in_force(self):
        (a,) = self.start_ring("a")
        self.certify("a", self.folder / "other")
        for name in ("ca.pem", "a.pem", "a.key", "crl.pem"):
            file = self.pki / name
            good = file.read_text()
            for broken in ("", good + good[:90], (self.folder / "other" / name).read_text()):
                file.write_text(broken)
                self.reload(a, "tls.reload_failures")
            self.assertIn(("certificate", "error"), a.problems())
            file.write_text(good)
        (b,) = self.peers("b")
        b.launch(*self.certify("b"), *joins([a]))
        self.wait_for_ring(a, b)

    def test_an_intermediate_ca_with_alternative_names_and_an_outdated_list(self):
        self.pki.mkdir()
        self.openssl("req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=Root "
                     "-days 90")
        self.issue_with_openssl("team", "-addext basicConstraints=critical,CA:TRUE")
        a, b, c = peers = self.peers("abc")
        for peer in peers:
            peer.arguments = [*self.issue_with_openssl(
                f"host-{peer.name}", f"-addext subjectAltName=DNS:{peer.name}", issuer="team"),
                "--tls-crl", self.pki / "crl.pem"]
            with (self.pki / f"host-{peer.name}.pem").open("a", newline="\r\n") as chain:
                chain.write("\ufeff" + (self.pki / "team.pem").read_text())
        self.openssl_ca("team", "-revoke host-c.pem")
        self.openssl_ca("team", "-gencrl -out crl.pem -crl_lastupdate 20200101000000Z "
                        "-crl_nextupdate 20200102000000Z")
        a.launch(*a.arguments)
        for peer in (b, c):
            peer.launch(*peer.arguments, *joins([a]))
        self.assert_refusal(a, "revoked", "has been revoked")
        self.wait_for_ring(a, b)
        self.assertIn("due for an update", a.problems()["certificate", "warning"])

    def test_an_encrypted_key_is_refused_without_a_prompt(self):
        (a,) = self.peers("a")
        arguments = self.certify("a")
        self.openssl("pkey -in a.key -aes128 -passout pass:secret -out encrypted.key")
        (self.pki / "encrypted.key").replace(self.pki / "a.key")
        result = run(*a.command_with(*arguments), input="secret\n", start_new_session=True)
        self.assertEqual(result.returncode, 1)
        self.assertIn("the key is encrypted", result.stderr)

    def test_incomplete_options_do_not_start_a_plain_daemon(self):
        (a,) = self.peers("a")
        complete = self.certify("a")
        for arguments in (complete[:4], complete[2:], complete[6:]):
            result = run(*a.command_with(*arguments))
            self.assertEqual(result.returncode, 2)
            self.assertIn("--tls-certificate and --tls-key", result.stderr)


class AuthorityTest(TlsCase):
    def test_files_are_standard_and_keys_are_private(self):
        self.certify("a")
        self.openssl("verify -x509_strict -CAfile ca.pem -CRLfile crl.pem -crl_check "
                     "-verify_hostname a a.pem")
        self.assertEqual([key.stat().st_mode & 0o777 for key in self.pki.glob("*.key")],
                         [0o600] * 2)

    def test_mistakes_change_nothing(self):
        self.assertIn("canopy ca init", self.ca("issue", self.pki, "a", status=1))
        self.certify("a")
        before = {file: file.read_text() for file in self.folder.rglob("*.*")}
        self.assertIn("already exists", self.ca("init", self.pki, status=1))
        self.assertIn("--renew", self.ca("issue", self.pki, "a", status=1))
        self.assertIn("no certificate for 'b'", self.ca("revoke", self.pki, "b", status=1))
        for words in (["ca"], ["crl"], ["../b"], [""], ["b\n"], ["b" * 248], ["b", "--days", "0"]):
            self.ca("issue", self.pki, "--renew", *words, status=2)
        for name in "", "a,b", "a b", "a:1", "a..b", "*", "x,URI:y", "10.0.0.256", "http://a":
            self.ca("issue", self.pki, "b", "--alt-name", name, status=2)
        self.assertEqual({file: file.read_text() for file in self.folder.rglob("*.*")}, before)

    def bundle(self, *words):
        """The owner, mode and content of each file, as tar reads them."""
        archive = subprocess.check_output([BIN / "canopy", "ca", "bundle", self.pki, *words])
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            return {file.name: (file.uname, file.gname, file.mode, tar.extractfile(file).read())
                    for file in tar}

    def test_bundle_has_the_files_of_a_host(self):
        self.certify("b")
        extras = {"empty": b"", "block": b"\xff" * 512, "\xe4" * 50: b"\0" * 513, "pgpass": b"x"}
        for name, content in extras.items():
            (self.folder / name).write_bytes(content)
        found = self.bundle("a", *(self.folder / name for name in extras))
        own = {name: (self.pki / name.replace("peer", "a")).read_bytes()
               for name in ("ca.pem", "crl.pem", "peer.pem", "peer.key")}
        self.assertEqual(found, {name: ("root", "canopy", 0o640, content)
                                 for name, content in (own | extras).items()}
                         | {"pgpass": ("canopy", "canopy", 0o600, b"x")})
        self.assertEqual(self.bundle("a")["peer.key"], found["peer.key"])
        self.ca("revoke", self.pki, "a")
        self.assertIn("is revoked: use --renew", self.ca("bundle", self.pki, "a", status=1))
        self.assertNotEqual(self.bundle("a", "--renew")["peer.key"], found["peer.key"])

    def test_bundle_refuses_bad_files_before_it_issues(self):
        self.certify("b")
        (self.folder / "large").write_bytes(bytes(16 * 2**20 + 1))
        (self.folder / "copy").write_text("# ours\n" + (self.pki / "ca.key").read_text())
        for files, problem in ((["pki/ca.key"], "must not be on a peer"),
                               (["copy"], "ca.key, which must not"), (["pki/b.key"], "must not"),
                               (["pki/crl.pem"], "already has"), (["pki/b.pem"] * 2, "already has"),
                               (["missing"], "No such file"), (["pki"], "not a regular file"),
                               (["x" * 101], "longer than 100"), (["large"], "16")):
            paths = [self.pki.parent / file for file in files]
            self.assertIn(problem, self.ca("bundle", self.pki, "a", *paths, status=1))
        self.ca("bundle", self.pki, "a", "--json", status=2)
        self.assertFalse((self.pki / "a.pem").exists())

    def test_revocation_covers_replaced_certificates(self):
        self.certify("a")
        self.certify("b")
        self.ca("issue", self.pki, "a", "--renew", "--days", "400")
        for options, count, states in ((["--keep-current"], 1, ["revoked", "valid", "valid"]),
                                       ([], 1, ["revoked", "revoked", "valid"]),
                                       ([], 0, ["revoked", "revoked", "valid"])):
            answer = json.loads(self.ca("revoke", self.pki, "a", "--json", *options))
            listed = json.loads(self.ca("list", self.pki, "--json"))["certificates"]
            self.assertEqual(answer["revoked"], count)
            self.assertEqual([each["state"] for each in listed], states)


if __name__ == "__main__":
    unittest.main()
