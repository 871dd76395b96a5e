"""A Canopy client or peer, an SQS gateway and file transfers inside a Python program.

    import canopy_p2p as canopy

    with canopy.Node(server="https://host1:7480", server_token_file="app.token") as node:
        prices = node.subscribe("prices")
        node.publish("prices", "ACME 12.50")
        print(prices.receive().data)

Keyword arguments are the options of the `canopyd` and `canopy` commands, with underscores for
dashes. A list repeats an option, and None leaves it out. Timeouts are in seconds, and None sets no
limit. The log goes to the logger "canopy_p2p".
"""

from ._library import VERSION as __version__
from .async_node import AsyncNode
from .batch import AsyncBatch, Batch
from .errors import Closed, Code, Error, InvalidArgument, Lost, Timeout
from .job import Job
from .message import Message, Receipt, Reply
from .node import Node
from .subscription import Subscription
from .watch import Watch

__all__ = ["AsyncBatch", "AsyncNode", "Batch", "Closed", "Code", "Error", "InvalidArgument", "Job",
           "Lost", "Message", "Node", "Receipt", "Reply", "Subscription", "Timeout", "Watch",
           "__version__"]
