#include "node/links/tls/session.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <sys/socket.h>
#include <utility>

#include <boost/asio/error.hpp>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.hpp"

namespace canopy::net {
namespace {

constexpr std::size_t tls_record_bytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr std::size_t tls_write_bytes_max = std::size_t{256} << 10;
constexpr int tls_reads_per_turn = 4;

// The sessions of a thread pass one output buffer around.
std::string& spare_tls_output() {
  thread_local std::string spare;
  return spare;
}

TlsSession::Error last_socket_error() {
  return {errno == EINTR ? EAGAIN : errno, boost::system::system_category()};
}

TlsProblem describe_tls_failure(const SSL* ssl, const TlsCredentials& credentials) {
  using Kind = TlsProblem::Kind;
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const std::string text = take_openssl_error();
  if (const long code = SSL_get_verify_result(ssl); code != X509_V_OK)
    return credentials.verification_problem(code);
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
    return {Kind::no_certificate, "the peer sent no certificate"};
  if (reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA && !credentials.secret_ids().empty())
    return {Kind::refused_by_peer,
            "the other side does not accept this peer's secret: copy the same --secret-file to "
            "every host"};
  if (const int alert = reason - SSL_AD_REASON_OFFSET; alert >= 0 && alert <= UINT8_MAX)
    return {Kind::refused_by_peer,
            std::string("the other side refused this peer: ") + SSL_alert_desc_string_long(alert)};
  return {Kind::other, text};
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<const TlsCredentials> credentials, int socket, Role role)
    : credentials_(std::move(credentials)),
      ssl_(SSL_new(credentials_->context())),
      socket_(socket) {
  CANOPY_ASSERT(ssl_);
  BIO* transport = new_transport(*this);
  SSL_set_bio(ssl_.get(), transport, transport);
  (role == Role::client ? SSL_set_connect_state : SSL_set_accept_state)(ssl_.get());
}

// OpenSSL never sees a socket error or the end of input, so it can write after a half-close.
BIO* TlsSession::new_transport(TlsSession& session) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* created = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "peer link");
    CANOPY_ASSERT(created);
    BIO_meth_set_read(created, [](BIO* bio, char* data, int size) {
      BIO_clear_retry_flags(bio);
      const int count = static_cast<TlsSession*>(BIO_get_data(bio))->receive(data, size);
      if (count < 0) BIO_set_retry_read(bio);
      return count;
    });
    BIO_meth_set_write(created, [](BIO* bio, const char* data, int size) {
      static_cast<TlsSession*>(BIO_get_data(bio))->output_.append(data, size);
      return size;
    });
    BIO_meth_set_ctrl(
        created, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return created;
  }();
  BIO* transport = BIO_new(method);
  CANOPY_ASSERT(transport);
  BIO_set_data(transport, &session);
  BIO_set_init(transport, 1);
  return transport;
}

int TlsSession::receive(char* data, int size) {
  if (reads_left_ == 0) return -1;
  const ssize_t count = ::recv(socket_, data, size, 0);
  is_socket_drained_ = count < size;
  reads_left_ = is_socket_drained_ ? 0 : reads_left_ - 1;
  if (count > 0) {
    ++reads_;
    return static_cast<int>(count);
  }
  const Error error = count == 0 ? Error(boost::asio::error::eof) : last_socket_error();
  if (error != boost::asio::error::would_block) input_error_ = error;
  return -1;
}

TlsSession::Error TlsSession::send_output() {
  while (output_sent_ < output_.size()) {
    const ssize_t count =
        ::send(socket_, output_.data() + output_sent_, output_.size() - output_sent_, MSG_NOSIGNAL);
    if (count < 0) return last_socket_error();
    output_sent_ += count;
  }
  output_sent_ = 0;
  output_.clear();
  if (output_.capacity() > spare_tls_output().capacity()) output_.swap(spare_tls_output());
  output_.shrink_to_fit();
  return {};
}

void TlsSession::check_result(int result) {
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_NONE:
    case SSL_ERROR_WANT_READ: return;
    case SSL_ERROR_ZERO_RETURN: input_error_ = boost::asio::error::eof; return;
    default:
      problem_ = describe_tls_failure(ssl_.get(), *credentials_);
      input_error_ = boost::asio::error::connection_aborted;
      send_output();  // the alert
  }
}

TlsSession::Progress TlsSession::handshake() {
  reads_left_ = tls_reads_per_turn;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  check_result(result);
  if (input_ended()) return Progress::failed;
  const Error error = send_output();
  if (error == boost::asio::error::would_block) return Progress::wants_write;
  if (error) return Progress::failed;
  if (result != 1) return Progress::wants_read;
  const STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl_.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    peer_chain_.push_back(sk_X509_value(chain, i));
    peer_expiry_ = std::min(peer_expiry_, expiry_of(*peer_chain_.back()));
  }
  return peer_chain_.empty() ? Progress::failed : Progress::done;
}

std::size_t TlsSession::read_some(std::span<char> room, Error& error) {
  reads_left_ = tls_reads_per_turn;
  ERR_clear_error();
  std::size_t filled = 0;
  while (filled < room.size() && !input_ended()) {
    std::size_t count = 0;
    if (SSL_read_ex(ssl_.get(), room.data() + filled, room.size() - filled, &count) != 1) {
      check_result(0);
      break;
    }
    filled += count;
  }
  if (filled == 0) error = input_ended() ? input_error_ : Error(boost::asio::error::would_block);
  return filled;
}

bool TlsSession::encrypt(std::string_view bytes) {
  if (bytes.empty()) return true;
  if (encrypted_with_key_ >= bytes_per_key &&
      SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
    encrypted_with_key_ = 0;
  encrypted_with_key_ += bytes.size();
  return SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size())) > 0;
}

// Copying costs less than a further record, so only the last record is not full.
bool TlsSession::encrypt_some(std::span<const boost::asio::const_buffer> pieces) {
  if (output_.empty()) output_.swap(spare_tls_output());
  std::array<char, tls_record_bytes> record;
  std::size_t used = 0;
  const auto finish_record = [&] { return encrypt({record.data(), std::exchange(used, 0)}); };
  for (const boost::asio::const_buffer& piece : pieces) {
    std::string_view bytes(static_cast<const char*>(piece.data()),
                           std::min(piece.size(), tls_write_bytes_max - plaintext_in_output_));
    plaintext_in_output_ += bytes.size();
    while (!bytes.empty()) {
      std::size_t taken = used == 0 ? bytes.size() - bytes.size() % record.size() : 0;
      if (taken == 0) {
        taken = bytes.copy(record.data() + used, record.size() - used);
        used += taken;
      } else if (!encrypt(bytes.substr(0, taken))) {
        return false;
      }
      bytes.remove_prefix(taken);
      if (used == record.size() && !finish_record()) return false;
    }
  }
  return finish_record();
}

std::size_t TlsSession::write_some(std::span<const boost::asio::const_buffer> pieces,
                                   Error& error) {
  if (plaintext_in_output_ == 0 && (problem_ || !encrypt_some(pieces))) {
    ::shutdown(socket_, SHUT_RDWR);  // so that reading ends too, as after a socket error
    error = boost::asio::error::connection_aborted;
    return 0;
  }
  const std::size_t sent_before = output_sent_;
  error = send_output();
  if (!error) return std::exchange(plaintext_in_output_, 0);
  // Partial progress is a successful write of no bytes, so that a slow link is not seen as stalled.
  if (error == boost::asio::error::would_block && output_sent_ > sent_before) error = {};
  return 0;
}

}  // namespace canopy::net
