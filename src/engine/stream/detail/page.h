// One page of a timeline's B-tree, the same bytes in memory and in the state store. Private to stream/.
//
//   level u8 | count u32 | {time i64 | tie u64 | end of its value u32} an item, ascending | the values
//
// Level 0 holds the timeline's items. Above it a value is a child's page number (8 bytes), and the moment is the least
// that the child may hold. That of the first child is not looked at. A page without items has no bytes.
//
// Where items have names, the time is the name's first 8 bytes, the tie is its length, and it stands before the value.
#pragma once

#include "base/wire.h"
#include "stream/timeline.h"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::stream::detail {

// Borrows the bytes.
class Page {
  public:
    static constexpr std::size_t head_bytes = 5;

    explicit Page(std::string& bytes) : bytes_(bytes) {}
    static std::string without_items(std::uint8_t level);
    // False: the functions below must not be called.
    bool is_sound() const;

    std::uint8_t level() const { return static_cast<std::uint8_t>(bytes_[0]); }
    std::uint32_t count() const { return *reinterpret_cast<const le32*>(bytes_.data() + 1); }
    Moment moment(std::uint32_t index) const { return {slots()[index].time_ms, slots()[index].tie}; }
    std::string_view value(std::uint32_t index) const {
        return {bytes_.data() + values_at() + begin_of(index), slots()[index].end - begin_of(index)};
    }
    std::string_view name(std::uint32_t index) const { return value(index).substr(0, slots()[index].tie); }
    // Of the item with the one that is wanted. `wanted_name` is set where items have names.
    std::strong_ordering compare(std::uint32_t index, Moment wanted,
                                 const std::optional<std::string>& wanted_name) const {
        const Moment own = moment(index);
        return wanted_name && own.time_ms == wanted.time_ms ? name(index).compare(*wanted_name) <=> 0 : own <=> wanted;
    }
    // At level 0: the first item that is not before the moment, or count(). Above: the child whose range holds it.
    std::uint32_t place_of(Moment wanted, const std::optional<std::string>& wanted_name) const;

    void insert(std::uint32_t index, Moment at, std::string_view bytes);
    void replace(std::uint32_t index, std::string_view bytes);
    void erase(std::uint32_t index);
    // The items from `index` on leave, as a page of the same level. 0 < index < count().
    std::string split(std::uint32_t index);

  private:
    struct Slot {
        lei64 time_ms;
        le64 tie;
        le32 end;
    };
    static_assert(sizeof(Slot) == 20);

    Slot* slots() const { return reinterpret_cast<Slot*>(bytes_.data() + head_bytes); }
    static std::size_t slot_at(std::uint32_t index) { return head_bytes + std::size_t{index} * sizeof(Slot); }
    std::size_t values_at() const { return slot_at(count()); }
    std::uint32_t begin_of(std::uint32_t index) const { return index == 0 ? 0 : std::uint32_t{slots()[index - 1].end}; }
    void set_count(std::uint32_t items) { *reinterpret_cast<le32*>(bytes_.data() + 1) = items; }

    std::string& bytes_;
};

}  // namespace weir::stream::detail
