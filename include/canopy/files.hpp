// Sends files and directories to every receiver of a group, as `canopy file` does (docs/files.md).
//
// Each operation has a thread of its own, on which it calls the handlers in its options. They must
// not block or throw. It also has a thread for the disk, and one for each core, up to 8.
// The node must be active, and must outlive the operation: cancel it or stop the node, and wait for
// the completion. Completions run as those of node.hpp do.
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
void activate_files(Node* node, const GroupName& group, const ActivateFilesOptions& options,
                    Completion<FileTransfer> done);
void withdraw_files(Node* node, const GroupName& group, const WithdrawFilesOptions& options,
                    Completion<FileTransfer> done);
void check_files(Node* node, const GroupName& group, const CheckFilesOptions& options,
                 Completion<FileStatus> done);
}  // namespace detail

// Succeeds when every receiver has installed the files.
//
// Completion: void(error_code, FileTransfer), whose `problem` explains an error. unconfirmed (some
// receivers lack the files, or a command has failed), unavailable (a file is unreadable or has
// changed), bad_name, denied.
template <class Token>
auto async_send_files(Node& node, GroupName group, SendFilesOptions options, Token&& token) {
  return detail::initiate<FileTransfer>(std::forward<Token>(token), &detail::send_files, &node,
                                        std::move(group), std::move(options));
}

// Installs the group's transfers, and serves them to other receivers.
//
// Completion: void(error_code, std::string problem). bad_name, denied, no_such_group, unavailable
// (the directory is unusable, or with `count` or `until_current` a transfer could not be stored).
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

// Like async_file_status, but also tells whether all hosts are current, and what they keep.
//
// Completion: void(error_code, FileStatus). bad_name, timed_out.
template <class Token>
auto async_check_files(Node& node, GroupName group, CheckFilesOptions options, Token&& token) {
  return detail::initiate<FileStatus>(std::forward<Token>(token), &detail::check_files, &node,
                                      std::move(group), std::move(options));
}

// Returns all receivers to a version that they keep, as a new transfer.
//
// Completion: as async_send_files. unavailable also means that no running host has the version.
template <class Token>
auto async_activate_files(Node& node, GroupName group, ActivateFilesOptions options,
                          Token&& token) {
  return detail::initiate<FileTransfer>(std::forward<Token>(token), &detail::activate_files, &node,
                                        std::move(group), std::move(options));
}

// Ends a transfer: no host fetches or repairs it any more. Installed files stay.
//
// Completion: void(error_code, FileTransfer), whose `problem` explains an error. unavailable (the
// group does not list it), bad_name, denied.
template <class Token>
auto async_withdraw_files(Node& node, GroupName group, WithdrawFilesOptions options,
                          Token&& token) {
  return detail::initiate<FileTransfer>(std::forward<Token>(token), &detail::withdraw_files, &node,
                                        std::move(group), std::move(options));
}

}  // namespace canopy
