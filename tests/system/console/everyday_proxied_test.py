"""The console's everyday cases, through HTTPS below a prefix of nginx, with PostgreSQL."""

import base64
import unittest

from browser_case import BrowserCase
from everyday_cases import EverydayCases
from harness.cluster.postgres import Cluster
from harness.process import free_port
from support.certificates import self_signed
from support.nginx import NGINX, WEB_SETTINGS, nginx
from support.waiting import until
from support.web_case import TOKENS


@unittest.skipUnless(NGINX, "nginx is not installed")
class Proxied(EverydayCases, BrowserCase):
    @classmethod
    def setUpClass(cls):
        cls.database = cls.enterClassContext(Cluster())
        super().setUpClass()

    @classmethod
    def storage(cls, name):
        cls.database.create_database(name)
        return [*cls.database.storage_arguments(name), "--storage-partitions", "2"]

    @classmethod
    def expose(cls, peer, settings=WEB_SETTINGS):
        port = free_port()
        certificate, key = self_signed(cls.folder / "proxy.pem", cls.folder / "proxy.key", "ec")
        cls.enterClassContext(nginx(cls.folder / f"{peer.name}.nginx", f"""
            listen 127.0.0.1:{port} ssl;
            ssl_certificate {certificate}; ssl_certificate_key {key};
            location /ops/canopy/ {{ proxy_pass {peer.url}/; {settings} }}"""))
        peer.url = f"https://127.0.0.1:{port}/ops/canopy"

    def test_the_proxy_does_not_log_the_token(self):
        self.start_tail(self.a, "logged")
        self.press("Stop tail")
        log = self.folder / "a.nginx/access.log"
        until(lambda: '/ops/canopy/v1/ws HTTP/1.1" 101' in log.read_text())
        token = TOKENS["admin"].encode()
        for form in token, base64.urlsafe_b64encode(token).rstrip(b"="):
            self.assertNotIn(form, log.read_bytes())

    def test_the_tail_names_a_proxy_that_refuses_websockets(self):
        self.expose(self.b, "proxy_set_header Host $http_host;")
        self.visit(self.b, "groups", "blocked")
        self.press("Start tail")
        self.see("check that your proxy passes WebSockets on", "#tail")


if __name__ == "__main__":
    unittest.main()
