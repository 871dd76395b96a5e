// The messages of the Scribe layer. Each of the headers below has those of one subject.
#pragma once

// IWYU pragma: begin_exports
#include "overlay/wire/group_types.hpp"
#include "overlay/wire/multicast_messages.hpp"
#include "overlay/wire/request_messages.hpp"
#include "overlay/wire/root_messages.hpp"
#include "overlay/wire/tree_messages.hpp"
// IWYU pragma: end_exports
