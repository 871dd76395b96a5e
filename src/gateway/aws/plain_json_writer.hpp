// Writes the members of XML answers as JSON, with maps as lists of Name and Value:
// in AWS's way, which the query protocol answers where JSON was asked for, or element
// by element, as emulators do where people look at queues with a browser.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/aws/json_writer.hpp"
#include "gateway/aws/member_name.hpp"

namespace canopy::gateway {

class PlainJsonWriter : public JsonObject {
 public:
  enum class Style : std::uint8_t {
    aws,      // lists are arrays under their own names; what is not there is null
    elements  // an element that comes once is a value, one that repeats an array
  };

  PlainJsonWriter(std::string& out, Style style) : JsonObject(out), style_(style) {}

  void none(std::string_view name) {
    if (style_ == Style::aws) begin(name) += "null";
  }
  void empty_list(std::string_view) {}

  template <class Texts>
  void texts(MemberName name, const Texts& texts) {
    elements(name, texts, [this](const auto& text) { append_json_string(out_, text); });
  }

  template <class Map>
  void text_map(MemberName name, const Map& map, std::string_view key_name = "Name") {
    structures(name, map, [key_name](PlainJsonWriter& writer, const auto& entry) {
      writer.text(key_name, entry.first);
      writer.text("Value", entry.second);
    });
  }

  template <class List, class Write>
  void structures(MemberName name, const List& list, Write write) {
    elements(name, list, [&](const auto& element) {
      PlainJsonWriter writer(out_, style_);
      write(writer, element);
    });
  }

  template <class Map, class Write>
  void named_structures(MemberName name, const Map& map, Write write) {
    structures(name, map, [&](PlainJsonWriter& writer, const auto& entry) {
      writer.text("Name", entry.first);
      writer.begin("Value");
      PlainJsonWriter value(out_, writer.style_);
      write(value, entry.second);
    });
  }

 private:
  // Which AWS spells otherwise here.
  static std::string_view list_name(std::string_view name) {
    if (name == "Messages") return "messages";
    return name == "QueueUrls" ? "queueUrls" : name;
  }

  template <class List, class Write>
  void elements(MemberName name, const List& list, Write write) {
    const bool aws = style_ == Style::aws;
    const std::string_view written = aws ? list_name(name.json) : name.query;
    if (list.empty()) return none(written);
    begin(written);
    const bool array = aws || list.size() > 1;
    if (array) out_ += '[';
    separated(list, write);
    if (array) out_ += ']';
  }

  Style style_;
};

}  // namespace canopy::gateway
