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

LookupTable::LookupTable(const std::vector<bool>& takes_text, std::size_t columns, record::FingerprintKey seed)
    : seed_(seed), columns_(columns) {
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
            if (key.has_texts && !key.takes_text) return key_needs_converting();
            (void)make_whole(value);
            append_key_value(encoded, value);
        }
        if (has_null) continue;
        if (!rows_.insert(encoded, record::fingerprint(seed_, encoded).hi).second)
            return Error{Errc::unsupported, "the key of a lookup repeats"};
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
    return {};
}

std::size_t LookupTable::memory_bytes() const {
    std::size_t bytes = rows_.memory_bytes();
    for (const Column& each : columns_)
        bytes += each.values.memory_bytes() + each.ids.capacity() * 4;
    return bytes;
}

Result<std::vector<std::uint32_t>> LookupTable::find(const std::vector<const Vector*>& keys,
                                                     const Selection& rows) const {
    const std::size_t block_rows = keys[0]->codes.size();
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
            if (value.is_number() ? keys_[k].has_texts : value.type == store::ValueType::text && keys_[k].has_numbers)
                return key_needs_converting();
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
    std::vector<std::uint32_t> partners(block_rows);
    for (const Code row : rows)
        partners[row] = found[distinct.ids[row]];
    return partners;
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
