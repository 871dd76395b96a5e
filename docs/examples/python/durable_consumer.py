"""Prints the durable group "orders", and continues where it stopped when it is started again.

    canopy create orders --mode durable
    python3 durable_consumer.py app.token http://127.0.0.1:7480 [SERVER...]

The token needs the right work.
"""

import sys

import canopy_p2p as canopy


def report(loss: canopy.Lost) -> None:
    """Messages can expire, or be purged, before a consumer has read them."""
    print(loss, file=sys.stderr)


def main(token_file: str, *servers: str) -> None:
    with canopy.Node(server=servers, server_token_file=token_file) as node:
        # from_ applies only the first time. After that, the consumer has a stored position.
        orders = node.subscribe("orders", consumer="billing", on_loss=report)
        for order in orders:
            print(order.data.decode(), flush=True)
            # A crash before the commit repeats the order, so processing it twice must be safe.
            try:
                orders.commit(order)
            except canopy.Error as error:  # as during an outage; the next commit covers this one
                print(error, file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:])
