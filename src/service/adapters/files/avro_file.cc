#include "adapters/files/avro_file.h"

#include "base/limits.h"
#include "base/text.h"
#include "base/wire.h"
#include "record/compress.h"
#include "record/inflate.h"
#include "schemas/schema.h"

#include <nlohmann/json.hpp>

#include <memory>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::string_view avro_magic = "Obj\x01";
constexpr std::string_view avro_sync = "\x8f\x1b\xe2weirhouse\xc4\x5d\x97\x31";
static_assert(avro_sync.size() == 16);
constexpr std::size_t avro_block_bytes_max = 16 * limits::mib;
constexpr std::size_t snappy_checksum_bytes = 4;

Error damaged_avro(const std::string& why) {
    return {Errc::corrupt, why};
}

std::string_view take_sized(WireReader& in) {
    return in.take(static_cast<std::size_t>(read_zigzag(in)));
}

Result<std::string> inflate_block(std::string_view codec, std::string_view bytes) {
    if (codec == "null") return std::string(bytes);
    if (codec == "deflate") return record::undeflate(bytes, avro_block_bytes_max);
    if (codec == "zstandard") return record::unzstd(bytes, avro_block_bytes_max);
    if (codec == "snappy")
        return record::inflate(record::Codec::snappy, bytes.substr(0, bytes.size() - snappy_checksum_bytes),
                               avro_block_bytes_max);
    return damaged_avro("its codec " + printable(codec) + " is not supported");
}

}  // namespace

std::string encode_avro_file(const std::string& schema, std::map<std::string, std::string> metadata,
                             const std::vector<std::string>& records) {
    metadata.insert({{"avro.schema", schema}, {"avro.codec", "null"}});
    AvroOut file{std::string(avro_magic)};
    file.number(static_cast<std::int64_t>(metadata.size()));
    for (const auto& [key, value] : metadata)
        file.bytes(key).bytes(value);
    file.number(0).out += avro_sync;
    for (const std::string& record : records)
        file.number(1).bytes(record).out += avro_sync;
    return std::move(file.out);
}

Result<AvroFile> AvroFile::open(std::string_view bytes) {
    WireReader in(bytes);
    if (in.take(avro_magic.size()) != avro_magic) return damaged_avro("it is not an Avro file");
    AvroFile file;
    for (std::int64_t left = read_zigzag(in); left != 0 && in.ok(); left = read_zigzag(in)) {
        if (left < 0) read_zigzag(in);  // a negative count is followed by a size
        for (; left != 0 && in.ok(); left += left < 0 ? 1 : -1) {
            const std::string_view key = take_sized(in), value = take_sized(in);
            file.metadata[key] = value;
            if (key == "avro.schema") file.schema = value;
            if (key == "avro.codec") file.codec = value;
        }
    }
    const std::string_view sync = in.take(avro_sync.size());
    file.is_own = sync == avro_sync && file.codec == "null";
    while (in.ok() && !in.at_end()) {
        const std::int64_t count = read_zigzag(in);
        file.blocks.push_back({count, take_sized(in)});
        if (count < 0 || in.take(sync.size()) != sync) return damaged_avro("a block is damaged");
    }
    if (!in.ok()) return damaged_avro("it is cut off");
    return file;
}

// The records of a block are encoded as the items of an array are.
Status AvroFile::read(const std::function<void(const nlohmann::json&)>& on_record) const {
    const auto text = std::make_shared<const std::string>(concat(R"({"type":"array","items":)", schema, '}'));
    const auto array = schemas::Schema::compile({schemas::Type::avro, text});
    if (!array) return damaged_avro(array.error().detail);
    std::string json;
    for (const Block& block : blocks) {
        if (block.count == 0) continue;
        const Result<std::string> plain = inflate_block(codec, block.bytes);
        if (!plain) return damaged_avro(plain.error().detail);
        AvroOut items;
        items.number(block.count).out += plain.value();
        if (const Status decoded = array.value()->to_json(items.number(0).out, json); !decoded)
            return damaged_avro(decoded.error().detail);
        for (const nlohmann::json& record : nlohmann::json::parse(json, nullptr, false))
            on_record(record);
    }
    return {};
}

}  // namespace weir::adapters
