#include "c_api/call.hpp"

#include <cstdlib>

#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include <canopy/options.hpp>

#include "base/options/option_table.hpp"
#include "base/process.hpp"
#include "base/text/excerpt.hpp"

namespace canopy::c_api {
namespace {

constexpr std::size_t printed_bytes_max = 64 << 10;

struct LatestFailure {
  std::string text;
};

}  // namespace

int fail(int code, std::string_view text) noexcept {
  try {
    per_thread<LatestFailure>().text = text;
  } catch (const std::bad_alloc&) {
    return CANOPY_LIMIT;
  }
  return code;
}

int fail_with_current_exception() noexcept {
  try {
    throw;
  } catch (const CallError& error) {
    return fail(error.code, error.what());
  } catch (const OptionError& error) {
    return fail(CANOPY_INVALID, error.what());
  } catch (const StartError& error) {
    return fail(CANOPY_CANNOT_START, error.what());
  } catch (const std::bad_alloc&) {
    return fail(CANOPY_LIMIT, "out of memory");
  } catch (const std::exception& error) {
    return fail(CANOPY_UNAVAILABLE, error.what());
  }
}

std::string_view bytes_at(const void* data, std::size_t size) {
  return size == 0 ? std::string_view()
                   : std::string_view(static_cast<const char*>(required(data, "data")), size);
}

char* c_text(std::string_view text) {
  auto* copy = new char[text.size() + 1];
  copy[text.copy(copy, text.size())] = '\0';
  return copy;
}

char* c_text(const boost::json::object& object) { return c_text(boost::json::serialize(object)); }

std::string printable(std::string_view text) { return printable_excerpt(text, printed_bytes_max); }

}  // namespace canopy::c_api

const char* canopy_version() { return CANOPY_VERSION; }

const char* canopy_error_message() {
  return canopy::per_thread<canopy::c_api::LatestFailure>().text.c_str();
}

// NOLINTNEXTLINE(readability-non-const-parameter): like free()
void canopy_free(char* text) { delete[] text; }
