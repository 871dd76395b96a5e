#include "storage/topic/delivery/dead_letters.hpp"

#include "storage/queue/validation/message_checks.hpp"
#include "storage/topic/message/notification.hpp"

namespace canopy::topic {

bool needs_envelope(const Topic& topic, const Delivery& delivery) {
  return delivery.raw && (queue::check_body(delivery.content.body.view()) ||
                          queue::check_message_attributes(delivery.content.attributes,
                                                          topic.context.config.queue_limits,
                                                          queue::Sender::dead_letters));
}

void put_in_envelope(const Topic& topic, const Subscription& subscription, Delivery& delivery) {
  const Publication publication =
      delivery.publication.value_or(Publication{0, delivery.time, {}, topic.host.base_url()});
  Message message;
  message.number = publication.number;
  message.id = delivery.message_id;
  message.time = publication.time;
  message.content = delivery.content;
  message.subject = publication.subject;
  message.base_url = publication.base_url;
  const EnvelopeStyle style{topic.arn, topic.attribute("SignatureVersion", "1"),
                            topic.context.signer.key(), topic.fifo};
  delivery.content.body =
      Notification(std::move(message)).envelope(subscription.protocol, subscription.arn, style);
  delivery.content.attributes.clear();
  delivery.raw = false;
}

}  // namespace canopy::topic
