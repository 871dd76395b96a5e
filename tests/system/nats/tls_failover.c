// Connects to the first of the comma-separated URLs in argv[1], with the CA in argv[2] and the
// token in argv[3], and verifies the server's name. Prints "ready", and then the first message on
// "news".
#include <nats/nats.h>
#include <stdio.h>
#include <string.h>

static natsStatus set_servers(natsOptions* options, char* list) {
  enum { urls_max = 8 };
  const char* urls[urls_max];
  int count = 0;
  for (char* url = strtok(list, ","); url != NULL && count < urls_max; url = strtok(NULL, ","))
    urls[count++] = url;
  return natsOptions_SetServers(options, urls, count);
}

int main(int argc, char** argv) {
  natsOptions* options;
  natsConnection* connection;
  natsSubscription* news;
  natsMsg* message;
  setvbuf(stdout, NULL, _IOLBF, 0);
  if (argc != 4 || natsOptions_Create(&options) != NATS_OK ||
      set_servers(options, argv[1]) != NATS_OK ||
      natsOptions_SetSecure(options, true) != NATS_OK ||
      natsOptions_LoadCATrustedCertificates(options, argv[2]) != NATS_OK ||
      natsOptions_SetToken(options, argv[3]) != NATS_OK ||
      natsOptions_SetReconnectWait(options, 100) != NATS_OK ||
      natsOptions_SetNoRandomize(options, true) != NATS_OK ||
      natsConnection_Connect(&connection, options) != NATS_OK ||
      natsConnection_SubscribeSync(&news, connection, "news") != NATS_OK ||
      natsConnection_Flush(connection) != NATS_OK || puts("ready") < 0 ||
      natsSubscription_NextMsg(&message, news, 60000) != NATS_OK) {
    nats_PrintLastErrorStack(stderr);
    return 1;
  }
  printf("received %s\n", natsMsg_GetData(message));
  return 0;
}
