"""The walk-through and the maintenance procedures work as the manual writes them."""

import json
import re
import shutil
from unittest import mock

from harness.cluster import postgres
from harness.paths import SOURCE
from harness.waiting import wait_until
from support import debian, machines
from support.manual_site import HOSTS, SiteCase, blocks, commands

GATEWAYS = "postgresql.md"
REMOTE = ("export CANOPY_SERVER_TOKEN=$(awk '/ admin/ {print $1}' etc/tokens)\n"
          "canopy --server-ca pki/ca.pem --server ")


def prepare(root, folder):
    debian.download(root, ["prometheus", "haproxy", "curl", "python3"],
                    [debian.runtime_package(folder)])


class ProceduresTest(SiteCase):
    def test_the_life_of_a_cluster(self):
        self.walk_through()
        self.check_monitoring()
        load = self.start_gateways()
        self.check_files()
        for step in (self.replace_with_disk, self.change_secret, self.move_to_postgresql,
                     self.replace_with_name, self.balance, self.replace_under_another_name,
                     self.retire):
            print(step.__name__, flush=True)
            with load.running():
                step()
                self.wait_for_ring()
            self.check_nothing_lost(load)
        self.maintain("Rolling restart")
        for host in self.hosts:
            self.canopy(host, "doctor --strict")

    def walk_through(self):
        self.give_package(*self.folder.glob("canopy_*.deb"))
        *_, said, http, nats = [self.sh(command) for command in commands(blocks("deploying.md"))]
        self.assertEqual({line.split()[0] for line in said.splitlines()}, {"ok"}, said)
        self.assertEqual(http, "401\n" * len(HOSTS))
        self.assertEqual(nats, "-ERR 'Authorization Violation'\n" * len(HOSTS))
        self.wait_for_ring()
        self.sh(f"{REMOTE} https://host2:7480 create news")
        self.sh(f"{REMOTE} https://host4:7480 publish news hello")
        self.assertEqual(self.sh(f"{REMOTE} https://host5:7480 join news --last --count 1"),
                         "hello\n")

    def prometheus(self, path):
        return json.loads(self.sh(f"curl -fsg 'http://localhost:9090/api/v1/{path}'"))["data"]

    def check_monitoring(self):
        wait_until(lambda: len(self.prometheus("query?query=canopy_tls_links>0")["result"]) == 5,
                   "encrypted links on all hosts in Prometheus", ignoring=(AssertionError,))
        rules = [rule["name"] for group in self.prometheus("rules")["groups"]
                 for rule in group["rules"]]
        self.assertIn("CanopyDown", rules)
        self.assertEqual([alert for alert in self.prometheus("alerts")["alerts"]
                          if alert["state"] == "firing"], [])

    def check_files(self, absent=("/etc/canopy/pgpass",)):
        page = (SOURCE / "docs/deploying.md").read_text(encoding="utf-8")
        rows = re.findall(r"^\| `(/.*)` \| `(\w+:\w+)` \| (\d+) \|", page, re.MULTILINE)
        self.assertEqual(len(rows), 4)
        expected, found = {}, {}
        for pattern, owner, mode in rows:  # a later row overrides an earlier one
            if pattern not in absent:
                listing = self.machines["host1"].run(f"stat -c '%n %U:%G %a' {pattern}")
                for path, actual in (line.split(" ", 1) for line in listing.splitlines()):
                    found[path] = actual
                    expected[path] = f"{owner} {mode}"
        self.assertIn("/etc/canopy/cluster.secret", found)
        self.assertEqual(found, expected)

    def replace(self, name):
        """Cuts the host's power, and installs a new machine of its name at another address."""
        old = self.machines[name]
        old.power_off()
        self.boot_hosts(name)
        self.variables["host"] = name
        self.maintain("Install")
        return old

    def replace_with_disk(self):
        old = self.replace("host3")
        shutil.copytree(old.disk / "var/lib/canopy", self.machines["host3"].disk / "var/lib/canopy",
                        dirs_exist_ok=True)
        self.maintain("With its disk or a backup", "Start")

    def change_secret(self):
        def all_agree():
            return all(finding["severity"] == "ok" for host in self.hosts
                       for finding in self.json(host, "doctor")["findings"]
                       if finding["check"] == "settings")

        old = self.sh("cat etc/cluster.secret")
        for command in commands(blocks("maintenance.md", "Changing the secret")):
            self.sh(command)
            self.maintain("Distributing files")
            wait_until(all_agree, "the same secrets on all hosts", ignoring=(AssertionError,))
        (new,) = self.machines["host1"].run("cat /etc/canopy/cluster.secret").split()
        self.assertNotIn(new, old)

    def start_database(self):
        address = machines.OUTSIDE["db1"]
        with mock.patch.object(postgres, "unused_port", side_effect=[5432, 5433]):
            primary = self.enterContext(postgres.Cluster(
                standbys=1, settings={"listen_addresses": f"127.0.0.1,{address}"})).primary
        with (primary.data / "pg_hba.conf").open("a") as rules:
            rules.write("host all canopy 10.77.0.0/16 scram-sha-256\n")
        primary.sql("alter role canopy password 'secret'; select pg_reload_conf()")
        self.variables["password"] = "secret"

    def move_to_postgresql(self):
        for host in "host1", "host5":
            self.canopy(host, "queue create twin")
            self.canopy(host, f"queue send twin {host}")
        self.start_database()
        self.variables["url"] = self.sh(blocks(GATEWAYS, "Naming the database") + "printf $url")
        self.maintain("Distributing files")
        self.check_files(absent=())
        with self.assertRaisesRegex(AssertionError, "twin"):
            self.follow(GATEWAYS, "Moving to PostgreSQL")
        self.assertEqual(self.canopy("host5", "queue receive twin --max 10 --delete"), "host5\n")
        self.canopy("host5", "queue rm twin")
        self.canopy("host5", "storage drain peer:host5")
        self.follow(GATEWAYS, "Finishing")
        self.assertEqual(self.canopy("host5", "queue receive twin --max 10 --delete"), "host1\n")
        self.assertNotIn("peer:", self.canopy("host2", "storage ls"))

    def replace_with_name(self):
        self.replace("host3")
        self.maintain("Start")
        self.canopy("host3", "retention orders --max-age 30d")  # it still manages its group

    def balance(self):
        self.sh("sudo apt-get install -y haproxy; canopy ca issue pki admin\n"
                "cat pki/admin.pem pki/admin.key | sudo tee /etc/haproxy/sqs.pem\n"
                "sudo cp pki/ca.pem /etc/haproxy/canopy-ca.pem")
        self.admin.run("cat >/etc/haproxy/haproxy.cfg; systemctl restart haproxy",
                       stdin=blocks(GATEWAYS, "A load balancer", "haproxy"))
        secret = self.sh("sed -n 's/^aws_secret_access_key = //p' etc/credentials").strip()

        def sqs(action, **members):
            return json.loads(self.sh(
                f"curl -fsS --cacert pki/ca.pem --aws-sigv4 aws:amz:us-east-1:sqs -u app:{secret} "
                f"-H 'Content-Type: application/x-amz-json-1.0' -d '{json.dumps(members)}' "
                f"-H 'X-Amz-Target: AmazonSQS.{action}' https://admin:9324/") or "{}")

        url = sqs("CreateQueue", QueueName="balanced")["QueueUrl"]
        self.assertEqual(url, "https://admin:9324/000000000000/balanced")
        for body in "abcd":
            sqs("SendMessage", QueueUrl=url, MessageBody=body)
            (message,) = sqs("ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)["Messages"]
            self.assertEqual(message["Body"], body)
            sqs("DeleteMessage", QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])

    def remove_name(self, name, seed=None):
        self.hosts.remove(name)
        self.variables["host"] = name
        if seed:
            self.sh(f"sed -i s/{name}:7400/{seed}:7400/ etc/canopyd.toml")
        self.maintain("Distributing files")

    def replace_under_another_name(self):
        self.machines["host3"].power_off()
        self.boot_hosts("host6")
        self.variables["host"] = "host6"
        self.maintain("Install", "Start")
        self.hosts.append("host6")
        self.remove_name("host3", seed="host6")
        self.wait_for_ring()
        self.maintain("Forgetting a dead peer")
        self.sh(f"{REMOTE} https://host6:7480 retention orders --max-age 60d")

    def retire(self):
        self.variables["host"] = HOSTS[-1]
        self.maintain("Retiring a host")
        self.remove_name(HOSTS[-1])


if __name__ == "__main__":
    machines.main(debian.own_release(), prepare)
