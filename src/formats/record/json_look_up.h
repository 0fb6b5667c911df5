// The value at a place of a JSON text, for SQL's `->>`, `->` and json_extract(). It finds a member however its name is
// escaped, and changes no digit of a number. Owner: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

struct JsonStep {
    enum class Kind : std::uint8_t { member, element, from_end } kind = Kind::member;
    std::string name;        // of a member
    std::int32_t index = 0;  // of an element; from_end: 1 is the last one
};

// `$`, then `.name`, `."any name"`, `[n]` and `[#-n]`, as SQLite reads them: a name goes on to the next '.' or '['.
// nullopt: something else.
std::optional<std::vector<JsonStep>> parse_sql_path(std::string_view path);

struct JsonPiece {
    enum class Kind : std::uint8_t { absent, malformed, null, no, yes, integer, real, text, object, array };
    Kind kind = Kind::absent;
    std::string_view raw;  // as it stands in the text, quotes included
};

class JsonLookUp {
  public:
    static constexpr std::size_t padding_bytes = 16;

    explicit JsonLookUp(const std::vector<JsonStep>& steps);
    ~JsonLookUp();
    JsonLookUp(JsonLookUp&&) noexcept;
    JsonLookUp& operator=(JsonLookUp&&) noexcept;

    // `json` needs padding_bytes readable bytes behind it. Reads up to the value and no further, so a text that is
    // malformed behind it may have one.
    JsonPiece find(std::string_view json);

  private:
    struct Part;
    std::vector<std::unique_ptr<Part>> parts_;
};

// Splits arrays into their elements. It checks all of an array's bytes, except for UTF-8.
class JsonElements {
  public:
    JsonElements();
    ~JsonElements();

    // `json` needs JsonLookUp::padding_bytes readable bytes behind it. False: it is not exactly one array.
    bool split(std::string_view json);
    const std::vector<JsonPiece>& found() const { return found_; }  // by the last split; they point into its text

  private:
    struct Walk;
    std::unique_ptr<Walk> walk_;
    std::vector<JsonPiece> found_;
};

// The text of a piece that is one, without quotes and escapes.
std::string json_text_of(const JsonPiece& text);
// Without the blanks between its tokens.
std::string compact_json(std::string_view json);
// The number that a text says, as JSON writes it but for leading zeros: an integer where it is one in 64 bits.
struct SaidNumber {
    bool is_integer = false;
    std::int64_t integer = 0;
    double real = 0;
};
std::optional<SaidNumber> number_of_text(std::string_view text);

}  // namespace weir::record
