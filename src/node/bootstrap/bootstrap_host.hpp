// What the parts of a node that drive its protocols need from their owner.
#pragma once

#include <string>

#include <boost/system/error_code.hpp>

namespace canopy::node {

class BootstrapHost {
 public:
  // Must follow every call into Pastry or Scribe from a timer or a completion.
  virtual void after_input() = 0;
  // Stops the node, because it cannot be part of the cluster.
  virtual void give_up(boost::system::error_code error, const std::string& text) = 0;

 protected:
  ~BootstrapHost() = default;
};

}  // namespace canopy::node
