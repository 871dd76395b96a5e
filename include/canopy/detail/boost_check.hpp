// The libraries contain Asio, compiled from one version of Boost. This tells a program that is
// compiled with another. Not for users.
#pragma once

#include <boost/version.hpp>

#if __has_include(<canopy/detail/boost_version.hpp>)
#include <canopy/detail/boost_version.hpp>

#if BOOST_VERSION / 100 != CANOPY_BOOST_VERSION / 100
#define CANOPY_QUOTE(...) #__VA_ARGS__
#define CANOPY_TEXT(...) CANOPY_QUOTE(__VA_ARGS__)
// clang-format off
#define CANOPY_DIAGNOSE(kind) _Pragma(CANOPY_TEXT(GCC kind CANOPY_TEXT( \
  Canopy was built with Boost CANOPY_BOOST_VERSION but these headers are of Boost BOOST_VERSION: \
  use the same version or the C library in canopy/canopy.h)))
// clang-format on
// Versions before 1.81 lack any_completion_handler, and with 1.85 against 1.81 programs hang.
#if BOOST_VERSION < 108100 || (CANOPY_BOOST_VERSION < 108200 && BOOST_VERSION >= 108500)
CANOPY_DIAGNOSE(error)
#else
CANOPY_DIAGNOSE(warning)
#endif
#endif
#endif
