// Thrift's compact protocol, as far as Parquet's footers and page headers need it. Private to parquet/.
#pragma once

#include "base/varint.h"
#include "base/wire.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::parquet::detail {

enum class Wire : std::uint8_t {
    stop = 0,
    yes = 1,
    no = 2,
    i8 = 3,
    i16 = 4,
    i32 = 5,
    i64 = 6,
    real = 7,
    binary = 8,
    list = 9,
    structure = 12
};

// Writes one struct, which the last end() closes. Field ids ascend by at most 15.
class ThriftWriter {
  public:
    explicit ThriftWriter(std::string& out) : out_(out) {}

    void flag(int id, bool value) { field(id, value ? Wire::yes : Wire::no); }
    void i32(int id, std::int64_t value) {
        field(id, Wire::i32);
        append_zigzag(out_, value);
    }
    void i64(int id, std::int64_t value) {
        field(id, Wire::i64);
        append_zigzag(out_, value);
    }
    void binary(int id, std::string_view value) {
        field(id, Wire::binary);
        binary_item(value);
    }
    void begin(int id) {
        field(id, Wire::structure);
        begin_item();
    }
    void end() {
        out_.push_back('\0');
        last_ids_.pop_back();
    }
    void empty(int id) {
        begin(id);
        end();
    }
    // Its items follow.
    void list(int id, Wire items, std::size_t count) {
        field(id, Wire::list);
        out_.push_back(static_cast<char>((count < 15 ? count : 15) << 4 | static_cast<std::size_t>(items)));
        if (count >= 15) append_varint(out_, count);
    }
    void begin_item() { last_ids_.push_back(0); }
    void number_item(std::int64_t value) { append_zigzag(out_, value); }
    void binary_item(std::string_view value) {
        append_varint(out_, value.size());
        out_ += value;
    }

  private:
    void field(int id, Wire type) {
        out_.push_back(static_cast<char>((id - last_ids_.back()) << 4 | static_cast<int>(type)));
        last_ids_.back() = id;
    }

    std::string& out_;
    std::vector<int> last_ids_ = {0};  // of the open structs
};

// Reads what ThriftWriter wrote. Anything else makes `in.ok()` false, or gives wrong numbers.
class ThriftReader {
  public:
    explicit ThriftReader(WireReader& in) : in_(in) {}

    // Calls `take(id)` for each field of a struct. A value that it does not read is skipped.
    template <class Take>
    void fields(const Take& take) {
        int id = 0;
        for (std::uint8_t head = in_.u8(); head != 0; head = in_.u8()) {
            id = (head >> 4 == 0 ? static_cast<int>(number() & 0xffff) : id + (head >> 4)) & 0xffff;
            is_yes_ = static_cast<Wire>(head & 15) == Wire::yes;
            const std::size_t left = in_.left();
            take(id);
            if (in_.left() == left) skip(static_cast<Wire>(head & 15), 0);
        }
    }
    // Calls `take()` for each item of a list, which must read at least a byte.
    template <class Take>
    void items(const Take& take) {
        for (std::uint64_t left = list_size(in_.u8()); left > 0 && in_.ok(); --left)
            take();
    }
    bool flag() const { return is_yes_; }  // of the field that `take` is called for
    std::int64_t number() { return read_zigzag(in_); }
    std::string_view binary() { return in_.take(static_cast<std::size_t>(read_varint(in_))); }

  private:
    static constexpr int depth_max = 8;

    std::uint64_t list_size(std::uint8_t head) { return head >> 4 == 15 ? read_varint(in_) : std::uint64_t{head} >> 4; }

    void skip(Wire type, int depth) {
        if (depth < depth_max && type == Wire::structure) {
            for (std::uint8_t head = in_.u8(); head != 0; head = in_.u8()) {
                if (head >> 4 == 0) (void)number();
                skip(static_cast<Wire>(head & 15), depth + 1);
            }
        } else if (depth < depth_max && type == Wire::list) {
            const std::uint8_t head = in_.u8();
            const std::uint64_t count = list_size(head);
            if (count > in_.left()) (void)in_.take(SIZE_MAX);
            for (std::uint64_t i = 0; i < count && in_.ok(); ++i)
                skip(static_cast<Wire>(head & 15), depth + 1);
        } else if (type == Wire::binary) {
            (void)binary();
        } else if (type == Wire::i8 || type == Wire::real) {
            (void)in_.take(type == Wire::i8 ? 1 : 8);
        } else if (type == Wire::i16 || type == Wire::i32 || type == Wire::i64) {
            (void)number();
        } else if (type != Wire::yes && type != Wire::no) {
            (void)in_.take(SIZE_MAX);
        }
    }

    WireReader& in_;
    bool is_yes_ = false;
};

}  // namespace weir::parquet::detail
