// TLS on one non-blocking socket, which the caller owns and waits for. One thread.
//
// Unlike Asio's SSL stream, a session reads and writes several records per system call.
// It sends no close_notify, because frames carry their own length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/buffer.hpp>
#include <boost/system/error_code.hpp>

#include "node/links/tls/credentials.hpp"

namespace canopy::net {

class TlsSession {
 public:
  using Error = boost::system::error_code;
  enum class Role { client, server };
  enum class Progress { done, wants_read, wants_write, failed };

  // No plain connection starts with this byte, because the first frame is small.
  static constexpr char first_byte = 0x16;
  // Far below the amount that AES-GCM may safely encrypt with one key.
  static constexpr std::size_t bytes_per_key = std::size_t{64} << 20;

  TlsSession(std::shared_ptr<const TlsCredentials> credentials, int socket, Role role);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  Progress handshake();

  // As on a socket. Unless `room` is filled or input_ended(), the caller then waits for input.
  std::size_t read_some(std::span<char> room, Error& error);
  bool input_ended() const noexcept { return static_cast<bool>(input_error_); }

  // As on a socket, but after would_block the caller must offer the same bytes again.
  std::size_t write_some(std::span<const boost::asio::const_buffer> pieces, Error& error);

  const std::optional<TlsProblem>& problem() const noexcept { return problem_; }
  // The other side closed the connection without sending a byte, as a peer without TLS does.
  bool unanswered() const noexcept { return input_ended() && reads_ == 0; }
  // Reads of the socket that returned bytes, even if these did not complete a record.
  std::uint64_t reads() const noexcept { return reads_; }
  // Whether the latest read has left nothing in the socket.
  bool is_socket_drained() const noexcept { return is_socket_drained_; }

  const TlsCredentials& credentials() const noexcept { return *credentials_; }
  // The verified chain, starting with the peer's certificate. Empty until the handshake is done.
  const std::vector<X509*>& peer_chain() const noexcept { return peer_chain_; }
  WallTime peer_expiry() const noexcept { return peer_expiry_; }

 private:
  static BIO* new_transport(TlsSession& session);
  int receive(char* data, int size);
  Error send_output();
  bool encrypt(std::string_view bytes);
  bool encrypt_some(std::span<const boost::asio::const_buffer> pieces);
  void check_result(int result);

  std::shared_ptr<const TlsCredentials> credentials_;
  OpenSslPtr<SSL> ssl_;
  int socket_;
  std::vector<X509*> peer_chain_;  // owned by ssl_
  WallTime peer_expiry_ = WallTime::max();
  std::optional<TlsProblem> problem_;

  Error input_error_;
  std::uint64_t reads_ = 0;
  int reads_left_ = 0;  // system calls in this turn
  bool is_socket_drained_ = true;

  std::string output_;  // encrypted records
  std::size_t output_sent_ = 0;
  std::size_t plaintext_in_output_ = 0;
  std::size_t encrypted_with_key_ = 0;
};

}  // namespace canopy::net
