"""Drives the web console in headless Chromium."""

import shutil
import unittest
import urllib.parse

from support.waiting import until
from support.web_case import TOKENS, WebCase, require

webdriver = require("selenium.webdriver")
Keys = webdriver.Keys


@unittest.skipUnless(shutil.which("chromedriver"), "chromium-driver is not installed")
class BrowserCase(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        options = webdriver.ChromeOptions()
        for flag in ("headless", "no-sandbox", "disable-gpu", "disable-dev-shm-usage",
                     "no-proxy-server", "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                     "window-size=1360,1000"):
            options.add_argument(f"--{flag}")
        service = webdriver.chrome.service.Service(shutil.which("chromedriver"))
        cls.browser = cls.enterClassContext(webdriver.Chrome(service=service, options=options))

    def tearDown(self):
        problems = [entry for entry in self.browser.get_log("browser")
                    if entry["level"] == "SEVERE" and entry["source"] != "network"]
        self.assertEqual(problems, [])
        self.assertEqual(self.select("main img"), [], "markup must stay text")

    def select(self, selector, expression="e.textContent"):
        return self.browser.execute_script(
            f"return [...document.querySelectorAll(arguments[0])].map(e => {expression})", selector)

    def see(self, text, selector="main"):
        until(lambda: text in "".join(self.select(selector)), lambda: self.select("body"))

    def type(self, name, *keys):
        until(lambda: self.select(f"[name={name}]", "e"))[0].send_keys(*keys)

    def press(self, text):
        path = f"//*[self::a or self::button or self::summary][.='{text}' or @aria-label='{text}']"
        path += "[not(ancestor-or-self::*[@hidden])]"
        until(lambda: self.browser.find_elements("xpath", path),
              lambda: self.select("body"))[-1].send_keys(Keys.ENTER)

    def fill(self, scope="dialog", **values):
        """Replaces the values of fields. A Boolean is for a checkbox."""
        until(lambda: self.select(f"{scope} form", "true"))
        self.browser.execute_script("""
            for (const [name, value] of arguments[1]) {
              const found = document.querySelectorAll(`${arguments[0]} [name=${name}]`);
              const control = found[found.length - 1];
              if (control.matches(':disabled')) throw new Error(`${name} is disabled`);
              control[typeof value === 'boolean' ? 'checked' : 'value'] = value;
              control.dispatchEvent(new Event('change'));
            }""", scope, list(values.items()))

    def submit(self, outcome, **values):
        """Fills in the open dialog, submits it, and waits for the message about the outcome."""
        self.fill(**values)
        until(lambda: self.select("dialog .solid", "e"))[0].send_keys(Keys.ENTER)
        self.see(outcome, "#toasts, dialog .notice")
        self.select("#toasts .toast", "e.remove()")

    def rows(self, table):
        return self.select(f"{table} tbody tr", "[...e.cells].map(cell => cell.textContent)")

    def figures(self):
        return dict(self.select(".stats .card", "[...e.children].map(part => part.textContent)"))

    def see_figures(self, expected):
        until(lambda: expected.items() <= self.figures().items(), self.figures)

    def visit(self, peer, page, name="", token="admin"):
        self.browser.get(f"{peer.url}/#/{page}/{urllib.parse.quote(name, safe='')}")
        until(lambda: self.select("main > * > *"))
        if self.select("[name=token]"):
            self.type("token", TOKENS[token], Keys.ENTER)
        self.see(peer.name, "#daemon")
