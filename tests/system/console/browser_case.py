"""Drives the web console in headless Chromium."""

import functools
import shutil
import unittest
import urllib.parse

from support.waiting import until
from support.web_case import TOKENS, WebCase, require

webdriver = require("selenium.webdriver")
Keys = webdriver.Keys

# These features start further renderers, which double the cost of starting the browser.
UNUSED_FEATURES = "WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess"
FLAGS = ("headless", "no-sandbox", "disable-gpu", "disable-dev-shm-usage", "no-proxy-server",
         "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "window-size=1360,1000",
         "disable-smooth-scrolling", "force-prefers-reduced-motion", "allow-insecure-localhost",
         f"disable-features={UNUSED_FEATURES}")


@functools.cache
def shared_browser():
    """The classes of a file share it. Each daemon is an origin, with its own storage."""
    options = webdriver.ChromeOptions()
    for flag in FLAGS:
        options.add_argument(f"--{flag}")
    service = webdriver.chrome.service.Service(shutil.which("chromedriver"))
    return unittest.enterModuleContext(webdriver.Chrome(service=service, options=options))


@unittest.skipUnless(shutil.which("chromedriver"), "chromium-driver is not installed")
class BrowserCase(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = shared_browser()
        cls.addClassCleanup(cls.browser.get, "about:blank")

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
        self.press_last(path)

    def press_last(self, path):
        """Presses Enter on the last match of this XPath, once that can take the focus.

        WebDriver's send_keys() does the same, but needs three times the processor time.
        """
        until(lambda: self.browser.execute_script("""
            const found = document.evaluate(arguments[0], document, null,
                                            XPathResult.ORDERED_NODE_SNAPSHOT_TYPE);
            const last = found.snapshotItem(found.snapshotLength - 1);
            last?.focus();
            return last !== null && last === document.activeElement;""", path),
              lambda: self.select("body"))
        for event in {"type": "keyDown", "text": "\r"}, {"type": "keyUp"}:
            self.browser.execute_cdp_cmd("Input.dispatchKeyEvent",
                                         {"key": "Enter", "windowsVirtualKeyCode": 13, **event})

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
        self.press_last("//dialog//*[contains(@class, 'solid')]")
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
