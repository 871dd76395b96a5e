"""The ways in which a command of scripts/ ends early."""


class Failure(Exception):
    """The work cannot be completed. The message says why, and what to do about it."""


class NotAllowed(Exception):
    """This machine does not allow the network namespaces that the work needs."""


class Stopped(KeyboardInterrupt):
    """A signal asked for the end. The argument is its number."""
