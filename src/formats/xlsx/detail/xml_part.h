// A workbook's ZIP archive, and the XML documents in it. Private to xlsx/. Owner: one thread.
#pragma once

#include "xlsx/sheet.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

struct XML_ParserStruct;

namespace weir::xlsx::detail {

Error broken_workbook(std::string_view why);

// Names of elements and attributes are given without their namespace prefix.
class Attributes {
  public:
    explicit Attributes(const char** pairs) : pairs_(pairs) {}
    std::string_view operator[](std::string_view name) const;  // "": it has none

  private:
    const char** pairs_;
};

// An error of one of these ends the reading.
struct XmlEvents {
    std::function<Status(std::string_view name, const Attributes& attributes)> on_start;
    std::function<Status(std::string_view name, std::string_view text)> on_end = {};  // the text since the last tag
};

// Reads one document at a time. Errors of all methods: corrupt.
class Archive {
  public:
    Archive(File file, std::uint64_t part_bytes_max);
    Archive(const Archive&) = delete;
    Archive& operator=(const Archive&) = delete;
    ~Archive();

    Status begin(const std::string& path, XmlEvents events);
    // Reads a few KiB of the document. Returns false once it has ended.
    Result<bool> read_some();
    Status read_all(const std::string& path, XmlEvents events);

  private:
    struct Callbacks;
    void stop_if(const Status& done);

    const File file_;
    const std::uint64_t part_bytes_max_;
    std::uint64_t position_ = 0;  // in the file
    void* zip_ = nullptr;
    XML_ParserStruct* parser_ = nullptr;
    // Of the current document.
    std::string path_, text_;
    XmlEvents events_;
    std::uint64_t unpacked_bytes_ = 0, bytes_since_tag_ = 0;
    std::size_t depth_ = 0;
    std::optional<Error> failure_;
};

}  // namespace weir::xlsx::detail
