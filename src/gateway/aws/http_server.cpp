#include "gateway/aws/http_server.hpp"

#include <thread>
#include <vector>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "gateway/aws/aws_session.hpp"
#include "io/http/listener.hpp"
#include "io/http/tls_context.hpp"
#include "io/thread.hpp"

namespace canopy::gateway {

void check_tls(const HttpOptions& options) {
  net::load_tls(options.certificate_file, options.key_file);
}

class HttpServer::Impl {
 public:
  Impl(HttpOptions options, FrontOptions front, Service& service)
      : options_(std::move(options)), shared_{std::move(front), {}, {}, service} {
    const auto seed =
        static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch().count());
    std::vector<boost::asio::io_context*> contexts;
    for (unsigned i = 0; i < std::max(1U, options_.threads); ++i)
      contexts.push_back(
          loops_.emplace_back(std::make_unique<SessionLoop>(shared_, seed + i))->io.get());
    const auto serve = [this](std::size_t loop, const auto& connection) {
      return std::make_shared<AwsSession>(*loops_[loop], connection, options_);
    };
    const auto refused = [this](const Endpoint& client) {
      shared_.refusals.record(
          RefusalCause::overload, client.host,
          fmt::format("the limit of {} connections is reached (--limit-connections)",
                      options_.connections_max));
    };
    listener_.emplace(
        contexts,
        net::Listener::Options{options_.listen, "--gateway", options_.connections_max, SIZE_MAX,
                               options_.certificate_file, options_.key_file},
        net::Listener::Handlers{serve, refused});
    shared_.options.usual_host = format_endpoint(listener_->endpoint());
    for (boost::asio::io_context* io : contexts)
      threads_.emplace_back([io] {
        net::begin_serving_thread("canopy-http");
        io->run();
      });
  }

  ~Impl() {
    for (const auto& loop : loops_)
      boost::asio::post(*loop->io, [mailbag = loop->mailbag] { mailbag->close(); });
    listener_->close();
    // The first loop passes that on to the others, so it must end first.
    for (std::size_t i = 0; i < threads_.size(); ++i) {
      loops_[i]->work.reset();
      threads_[i].join();
    }
  }

  const HttpOptions options_;
  Shared shared_;
  std::vector<std::unique_ptr<SessionLoop>> loops_;
  std::optional<net::Listener> listener_;
  std::vector<std::thread> threads_;
};

HttpServer::HttpServer(HttpOptions options, FrontOptions front, Service& service)
    : impl_(std::make_unique<Impl>(std::move(options), std::move(front), service)) {}
HttpServer::~HttpServer() = default;

const Endpoint& HttpServer::endpoint() const noexcept { return impl_->listener_->endpoint(); }

void HttpServer::set_credentials(Credentials credentials) {
  impl_->shared_.keys.set(std::move(credentials));
}

std::uint64_t HttpServer::certificate_expiry() const { return tls() ? tls()->expiry() : 0; }

const TlsContext* HttpServer::tls() const noexcept { return impl_->listener_->tls(); }

void HttpServer::reload_certificate() {
  if (TlsContext* tls = impl_->listener_->tls()) tls->reload();
}

const Statistics& HttpServer::statistics() const noexcept { return impl_->shared_.statistics; }

Shared& HttpServer::shared() noexcept { return impl_->shared_; }

HttpCounters HttpServer::counters() const noexcept {
  const net::Traffic& counts = impl_->listener_->traffic();
  HttpCounters all{counts.connections, counts.accepted, counts.refused,  counts.requests,
                   counts.malformed,   counts.shed,     counts.timed_out};
  for (const auto& loop : impl_->loops_) all.hung_up += loop->hung_up;
  return all;
}

bool HttpServer::drain(std::chrono::milliseconds time_max) {
  impl_->listener_->shut_down();
  return impl_->listener_->wait_until_closed(time_max);
}

}  // namespace canopy::gateway
