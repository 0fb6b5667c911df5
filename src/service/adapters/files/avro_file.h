// Avro's container files (specification 1.12, "Object Container Files"), as far as Iceberg's manifests need them.
//
//   "Obj" 1 | metadata: a map of bytes | sync: 16 bytes | {count | size | records, compressed by avro.codec | sync}...
#pragma once

#include "base/result.h"
#include "base/varint.h"

#include <nlohmann/json_fwd.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct AvroOut {
    AvroOut& number(std::int64_t value) {
        append_zigzag(out, value);
        return *this;
    }
    AvroOut& bytes(std::string_view value) {
        number(static_cast<std::int64_t>(value.size())).out += value;
        return *this;
    }
    AvroOut& present(bool is_present = true) { return number(is_present ? 1 : 0); }  // the branch of ["null", T]

    std::string out;
};

// Each record is a block of its own and is not compressed, so it can be copied to another file without being decoded.
std::string encode_avro_file(const std::string& schema, std::map<std::string, std::string> metadata,
                             const std::vector<std::string>& records);

// Points into the file's bytes. All errors are corrupt.
struct AvroFile {
    struct Block {
        std::int64_t count = 0;
        std::string_view bytes;
    };
    static Result<AvroFile> open(std::string_view bytes);
    // Shows each record as JSON, with bytes in base64.
    Status read(const std::function<void(const nlohmann::json&)>& on_record) const;

    std::string_view schema, codec = "null";
    std::map<std::string_view, std::string_view> metadata;
    bool is_own = false;  // encode_avro_file() wrote it
    std::vector<Block> blocks;
};

}  // namespace weir::adapters
