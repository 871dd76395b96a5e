// The messages of proto/interest.proto.
#pragma once

#include "interest.pb.h"  // IWYU pragma: export
