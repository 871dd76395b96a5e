#include <nats/nats.h>
#include <stdio.h>

int main(int argc, char** argv) {
  natsConnection* connection;
  natsSubscription* prices;
  natsMsg* message;
  if (argc != 2 || natsConnection_ConnectTo(&connection, argv[1]) != NATS_OK ||
      natsConnection_SubscribeSync(&prices, connection, "prices.*") != NATS_OK ||
      natsConnection_PublishString(connection, "prices.eu", "42") != NATS_OK ||
      natsSubscription_NextMsg(&message, prices, 5000) != NATS_OK) {
    nats_PrintLastErrorStack(stderr);
    return 1;
  }
  printf("%s: %s\n", natsMsg_GetSubject(message), natsMsg_GetData(message));
  return 0;
}
