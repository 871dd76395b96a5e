// The errors of this layer.
#pragma once

#include <stdexcept>

namespace canopy::postgres {

// The statement may or may not have committed, and its connection must be discarded.
class Error : public std::runtime_error {
 public:
  using runtime_error::runtime_error;
};

// Waiting does not help: a password, privilege, setting or the schema is wrong.
class SetupError : public Error {
 public:
  using Error::Error;
};

// No connection could be opened, so the statement was not sent.
class NotConnected : public Error {
 public:
  using Error::Error;
};

// The statement was rolled back for lack of space. The connection remains usable.
class DiskFull : public Error {
 public:
  using Error::Error;
};

}  // namespace canopy::postgres
