"""Checks that a receive is undone if its client hangs up during the answer."""

import json
import socket

from support.gateway_daemon import url_of


def check_hanging_up(case, gateway, queue):
    """The answer is larger than the sockets' buffers, so the gateway cannot finish it."""
    sent = [gateway.send(queue, str(number) + '"' * 1_000_000)["MessageId"]
            for number in range(6)]
    request = {"QueueUrl": url_of(queue), "MaxNumberOfMessages": 10, "VisibilityTimeout": 900}
    with gateway.connect() as gone:
        gone.http.connect()
        gone.http.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        gone.http.request("POST", "/", json.dumps(request),
                          {"X-Amz-Target": "AmazonSQS.ReceiveMessage"})
        case.assertEqual(gone.http.sock.recv(12), b"HTTP/1.1 200")
        case.assertEqual(gateway.depth(queue), 0)
    case.wait(lambda: gateway.depth(queue) == len(sent))
    again = gateway.receive(queue, MaxNumberOfMessages=10, AttributeNames=["All"])
    case.assertEqual([(one["MessageId"], one["Attributes"]["ApproximateReceiveCount"])
                      for one in again], [(message_id, "1") for message_id in sent])
