// Avro's binary encoding to JSON, by the schema that wrote it. Every value adds to the output, so the output's bound
// also bounds the time.
#include "base/protobuf.h"
#include "base/varint.h"
#include "base/wire.h"
#include "schemas/avro/avro.h"

#include <bit>

namespace weir::schemas {
namespace {

template <class Output>
class AvroReader {
  public:
    AvroReader(const AvroSchema& schema, std::string_view body, Output& out)
        : schema_(schema), rest_(body), out_(out) {}

    bool read() {
        if (!value(schema_.types[schema_.root], 0)) return false;
        return rest_.empty() || out_.fault.set(concat(rest_.size(), " bytes follow the value"));
    }

  private:
    bool ends_early() { return out_.fault.set("the record ends inside this value"); }

    // A long is a zigzag varint, as in Protobuf.
    bool integer(std::int64_t& number) {
        protobuf::Reader in(rest_);
        number = from_zigzag(in.varint());
        rest_ = in.rest();
        return in.ok() || ends_early();
    }

    bool take(std::size_t size, std::string_view& bytes) {
        if (size > rest_.size()) return ends_early();
        bytes = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return true;
    }

    bool sized(std::string_view& bytes) {
        std::int64_t size = 0;
        return integer(size) && take(static_cast<std::size_t>(size), bytes);
    }

    bool choice(std::size_t count, const char* of, std::size_t& index) {
        std::int64_t number = 0;
        if (!integer(number)) return false;
        index = static_cast<std::size_t>(number);
        return index < count || out_.fault.set(concat("the ", of, " has no index ", number));
    }

    bool value(const AvroType& type, std::size_t depth) {
        std::string_view bytes;
        std::size_t index = 0;
        switch (type.kind) {
            case AvroKind::null:
                return out_.raw("null");
            case AvroKind::boolean:
                if (!take(1, bytes)) return false;
                out_.raw(bytes[0] == 1 ? "true" : "false");
                return bytes[0] == 0 || bytes[0] == 1 || out_.fault.set("a boolean is neither 0 nor 1");
            case AvroKind::int32:
            case AvroKind::int64:
                return whole_number(type);
            case AvroKind::float32:
                return take(4, bytes) && out_.real(std::bit_cast<float>(WireReader(bytes).u32()));
            case AvroKind::float64:
                return take(8, bytes) && out_.real(std::bit_cast<double>(WireReader(bytes).u64()));
            case AvroKind::bytes:
                return sized(bytes) && binary(type, bytes);
            case AvroKind::fixed:
                return take(type.size, bytes) && binary(type, bytes);
            case AvroKind::string:
                return sized(bytes) && out_.string(bytes);
            case AvroKind::enumeration:
                return choice(type.symbols.size(), "enum", index) && out_.string(type.symbols[index]);
            case AvroKind::one_of:
                return choice(type.parts.size(), "union", index) && value(schema_.types[type.parts[index]], depth);
            case AvroKind::record:
                return out_.has_room(depth) && members(type, depth + 1);
            case AvroKind::array:
            case AvroKind::map:
                return out_.has_room(depth) && blocks(type, depth + 1);
        }
        return false;
    }

    // A time outside of the years 0 to 9999 stays a number.
    bool whole_number(const AvroType& type) {
        std::int64_t number = 0;
        if (!integer(number)) return false;
        if (type.kind == AvroKind::int32 && number != static_cast<std::int32_t>(number))
            return out_.fault.set(concat(number, " does not fit an int"));
        if (type.logical == AvroLogical::date && out_.date(number)) return true;
        if (type.logical == AvroLogical::timestamp || type.logical == AvroLogical::local_timestamp) {
            const std::int64_t unit = type.scale == 3 ? 1'000 : type.scale == 6 ? 1'000'000 : 1'000'000'000;
            const std::int64_t borrow = number % unit < 0 ? 1 : 0;
            if (out_.time(number / unit - borrow, number % unit + borrow * unit, type.scale,
                          type.logical == AvroLogical::timestamp))
                return true;
        }
        return out_.number(number);
    }

    bool binary(const AvroType& type, std::string_view bytes) {
        if (!out_.has_room(0, bytes.size())) return false;
        if (type.logical != AvroLogical::decimal) return out_.base64(bytes);
        if (bytes.size() > avro_decimal_bytes_max) return out_.fault.set("the decimal has too many digits");
        return out_.decimal(bytes, type.scale);
    }

    bool members(const AvroType& type, std::size_t depth) {
        out_.raw('{');
        for (const AvroField& field : type.fields) {
            out_.raw(field.key);
            if (!value(schema_.types[field.type], depth)) return out_.fault.in_member(field.name);
            out_.raw(',');
        }
        for (const FilledField& field : type.filled) {
            if (!out_.string(field.name)) return false;
            out_.raw(':');
            out_.raw(field.json);
            out_.raw(',');
        }
        return out_.close('}');
    }

    // Blocks of a count and its items, until a count of zero. A negative count is followed by the block's size.
    bool blocks(const AvroType& type, std::size_t depth) {
        const bool is_map = type.kind == AvroKind::map;
        const AvroType& item = schema_.types[type.parts[0]];
        out_.raw(is_map ? '{' : '[');
        for (std::size_t index = 0;;) {
            std::int64_t count = 0, size = 0;
            if (!integer(count) || (count < 0 && !integer(size))) return false;
            if (count == 0) break;
            const auto bits = static_cast<std::uint64_t>(count);
            for (std::uint64_t left = count < 0 ? 0 - bits : bits; left > 0; --left, ++index) {
                std::string_view key;
                if (!out_.has_room(0) || (is_map && !(sized(key) && out_.string(key)))) return false;
                if (is_map) out_.raw(':');
                if (!value(item, depth)) return is_map ? out_.fault.in_member(key) : out_.fault.in_element(index);
                out_.raw(',');
            }
        }
        return out_.close(is_map ? '}' : ']');
    }

    const AvroSchema& schema_;
    std::string_view rest_;
    Output& out_;
};

}  // namespace

Status read_avro(const AvroSchema& schema, std::string_view body, JsonOutput& out) {
    return out.finish(AvroReader(schema, body, out).read());
}

bool fits_avro(const AvroSchema& schema, std::string_view body, JsonEstimate out) {
    return AvroReader(schema, body, out).read() && out.has_room(0);
}

}  // namespace weir::schemas
