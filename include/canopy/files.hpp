// Sends files and directories to every receiver of a group, as `canopy file` does (docs/files.md).
//
// Each operation has two threads of its own, and calls the handlers in its options on one of them.
// They must not block or throw. The node must be active, and must outlive the operation: cancel it
// or stop the node, and wait for the completion. Completions run as those of node.hpp do.
// Cancellation: terminal or partial; the operation completes with errc::cancelled once it has
// stopped using the node and the disk.
#pragma once

#include <canopy/file_transfer.hpp>
#include <canopy/node.hpp>

namespace canopy {

namespace detail {
void send_files(Node* node, const GroupName& group, const SendFilesOptions& options,
                Completion<FileTransfer> done);
void receive_files(Node* node, const GroupName& group, const ReceiveFilesOptions& options,
                   Completion<std::string> done);
void file_status(Node* node, const GroupName& group, const std::string& secret,
                 Completion<std::vector<FileTransfer>> done);
}  // namespace detail

// Succeeds when every receiver has installed the files.
//
// Completion: void(error_code, FileTransfer), whose `problem` explains an error. unconfirmed (some
// receivers lack the files), unavailable (a file is unreadable or has changed), bad_name, denied.
template <class Token>
auto async_send_files(Node& node, GroupName group, SendFilesOptions options, Token&& token) {
  return detail::initiate<FileTransfer>(std::forward<Token>(token), &detail::send_files, &node,
                                        std::move(group), std::move(options));
}

// Installs the group's transfers, and serves them to other receivers.
//
// Completion: void(error_code, std::string problem). bad_name, denied, no_such_group, unavailable
// (the directory is unusable, or with `count` a transfer could not be stored).
template <class Token>
auto async_receive_files(Node& node, GroupName group, ReceiveFilesOptions options, Token&& token) {
  return detail::initiate<std::string>(std::forward<Token>(token), &detail::receive_files, &node,
                                       std::move(group), std::move(options));
}

// Asks the running receivers about the latest transfers. `secret` is a token, or empty.
//
// Completion: void(error_code, std::vector<FileTransfer>), newest first. bad_name, timed_out.
template <class Token>
auto async_file_status(Node& node, GroupName group, std::string secret, Token&& token) {
  return detail::initiate<std::vector<FileTransfer>>(
      std::forward<Token>(token), &detail::file_status, &node, std::move(group), std::move(secret));
}

}  // namespace canopy
