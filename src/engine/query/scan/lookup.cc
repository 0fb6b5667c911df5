// SQLite converts a key only where a number meets a text, or where a column that is not TEXT holds text. Both are
// refused, so two keys are equal exactly if their bytes are.
#include "query/scan/lookup.h"

#include "query/scan/partial_groups.h"

#include <algorithm>
#include <bit>
#include <string>
#include <string_view>

namespace weir::query {
namespace {

Error key_needs_converting() {
    return {Errc::unsupported, "the key of a lookup needs converting"};
}

}  // namespace

LookupTable::LookupTable(Kind kind, const std::vector<bool>& takes_text, std::size_t columns,
                         record::FingerprintKey seed)
    : kind_(kind), seed_(seed), columns_(columns) {
    for (const bool takes : takes_text)
        keys_.push_back({takes});
}

Status LookupTable::fill(store::Scan& rows, std::size_t bytes_max) {
    std::string encoded;
    while (TRY(rows.next())) {
        encoded.clear();
        bool has_null = false;
        int place = 0;
        for (Key& key : keys_) {
            store::Value value = rows.column(place++);
            has_null = has_null || value.type == store::ValueType::null;
            key.has_texts = key.has_texts || value.type == store::ValueType::text;
            key.has_numbers = key.has_numbers || value.is_number();
            if (kind_ == Kind::join && key.has_texts && !key.takes_text) return key_needs_converting();
            (void)make_whole(value);
            append_key_value(encoded, value);
        }
        has_null_key_ = has_null_key_ || has_null;
        if (has_null) continue;
        if (!rows_.insert(encoded, record::fingerprint(seed_, encoded).hi).second) {
            if (kind_ == Kind::join) return Error{Errc::unsupported, "the key of a lookup repeats"};
            continue;
        }
        for (Column& each : columns_) {
            const store::Value value = rows.column(place++);
            encoded.clear();
            append_key_value(encoded, value);
            if (value.type == store::ValueType::null)
                each.ids.push_back(0);
            else if (const std::uint32_t last = each.ids.back(); last != 0 && each.values.key(last - 1) == encoded)
                each.ids.push_back(last);
            else
                each.ids.push_back(each.values.insert(encoded, record::fingerprint(seed_, encoded).hi).first + 1);
        }
        if (memory_bytes() > bytes_max) return Error{Errc::unsupported, "a lookup needs more memory than it has"};
    }
    if (keys_.size() == 1) list_integers(bytes_max - std::min(bytes_max, memory_bytes()));
    return {};
}

void LookupTable::list_integers(std::size_t bytes_max) {
    constexpr std::size_t places_for_each_key = 256, places_max = 1 << 22;
    const auto key_of = [this](std::size_t row) {
        std::string_view bytes = rows_.key(row);
        return take_key_value(bytes);
    };
    std::int64_t least = INT64_MAX, greatest = INT64_MIN;
    for (std::size_t row = 0; row < rows_.size(); ++row) {
        const store::Value key = key_of(row);
        if (key.type != store::ValueType::integer) return;
        least = std::min(least, key.integer);
        greatest = std::max(greatest, key.integer);
    }
    const std::uint64_t last = static_cast<std::uint64_t>(greatest) - static_cast<std::uint64_t>(least);
    if (last >= std::min({rows_.size() * places_for_each_key, places_max, bytes_max / 8})) return;
    least_ = least;
    by_integer_.resize(last + 2);
    for (std::size_t row = 0; row < rows_.size(); ++row)
        by_integer_[static_cast<std::size_t>(key_of(row).integer - least)] = static_cast<std::uint32_t>(row + 1);
}

std::size_t LookupTable::memory_bytes() const {
    std::size_t bytes = rows_.memory_bytes() + by_integer_.size() * 4;
    for (const Column& each : columns_)
        bytes += each.values.memory_bytes() + each.ids.capacity() * 4;
    return bytes;
}

Result<std::vector<std::uint32_t>> LookupTable::find(const std::vector<const Vector*>& keys,
                                                     const Selection& rows) const {
    const std::size_t block_rows = keys[0]->codes.size();
    std::vector<std::uint32_t> partners(block_rows);
    if (const Vector& integers = *keys[0]; !by_integer_.empty() && integers.holds_only(store::ValueType::integer)) {
        const std::uint64_t beyond = by_integer_.size() - 1;
        for (const Code row : rows) {
            const Code code = integers.codes[row];
            const auto place = static_cast<std::uint64_t>(integers.entries[code]) - static_cast<std::uint64_t>(least_);
            partners[row] = by_integer_[code == 0 ? beyond : std::min(place, beyond)];
        }
        return partners;
    }
    Combination distinct(block_rows, rows);
    for (const Vector* values : keys)
        distinct.refine(*values, rows, seed_.seed);
    // All keys are hashed first, so that what each needs is on its way into the cache before it is looked up.
    const std::size_t count = distinct.firsts.size();
    std::string encoded;
    std::vector<std::size_t> starts(count + 1);
    std::vector<std::uint64_t> hashes(count);
    for (std::size_t id = 0; id < count; ++id) {
        for (std::size_t k = 0; k < keys.size(); ++k) {
            store::Value value = keys[k]->at(distinct.firsts[id]);
            const bool meets_other_type =
                value.is_number() ? keys_[k].has_texts : value.type == store::ValueType::text && keys_[k].has_numbers;
            if (meets_other_type && kind_ == Kind::join) return key_needs_converting();
            (void)make_whole(value);
            append_key_value(encoded, value);  // no row of the table has a NULL
        }
        starts[id + 1] = encoded.size();
        hashes[id] = record::fingerprint(seed_, std::string_view(encoded).substr(starts[id])).hi;
    }
    std::vector<std::uint32_t> found(count);
    for (std::size_t id = 0; id < count; ++id) {
        const auto hash_after = [&](std::size_t others) { return hashes[std::min(id + others, count - 1)]; };
        rows_.prefetch(hash_after(24), hash_after(16), hash_after(8));
        found[id] = rows_.find({encoded.data() + starts[id], starts[id + 1] - starts[id]}, hashes[id]);
    }
    for (const Code row : rows)
        partners[row] = found[distinct.ids[row]];
    return partners;
}

// Without a partner, IN is NULL if either side has a NULL, unless the subquery has no rows.
Vector LookupTable::truths(const Vector& key, const std::vector<std::uint32_t>& partners, const Selection& rows) const {
    Vector out = truth_vector(partners.size(), false);
    const Code found = kind_ == Kind::not_in ? false_code : true_code;
    const Code absent = kind_ == Kind::not_in ? true_code : false_code;
    const bool knows_null = kind_ != Kind::exists && (has_null_key_ || rows_.size() > 0);
    const Code of_null = knows_null ? 0 : absent, of_others = knows_null && has_null_key_ ? 0 : absent;
    for (const Code row : rows)
        out.codes[row] = partners[row] != 0 ? found : key.codes[row] == 0 ? of_null : of_others;
    return out;
}

bool LookupTable::is_like(const Vector& values) const {
    return values.holds_numbers() ? !keys_[0].has_texts
                                  : values.holds_only(store::ValueType::text) && !keys_[0].has_numbers;
}

Vector LookupTable::column(std::size_t index, const std::vector<std::uint32_t>& partners, const Selection& rows,
                           std::size_t bytes_max) const {
    const Column& from = columns_[index];
    Vector out;
    out.codes.resize(partners.size());
    // Ids that share a place push each other out, which only repeats an entry.
    struct Recent {
        std::uint32_t id = 0;
        Code code = 0;
    };
    std::vector<Recent> recent(std::bit_ceil(std::min(from.values.size(), 2 * rows.size()) + 1));
    for (const Code row : rows) {
        const std::uint32_t id = from.ids[partners[row]];
        if (id == 0) continue;
        Recent& known = recent[id & (recent.size() - 1)];
        if (known.id != id) {
            if (out.bytes.size() > bytes_max) break;
            std::string_view bytes = from.values.key(id - 1);
            known = {id, out.append(take_key_value(bytes))};
        }
        out.codes[row] = known.code;
    }
    return out;
}

}  // namespace weir::query
