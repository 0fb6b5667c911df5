// How the log records that a dead letter was resent. Each letter is sent as one request whose idempotency key is
// resend_key(). Admission stores the key in the same entry as the event, and turns away a second request with it. Apply
// recognises the key and adds a row to _resent, which lasts as long as the letter, while the key lasts a day.
#pragma once

#include "base/ids.h"
#include "base/prng.h"
#include "record/fingerprint.h"

#include <cstdint>

namespace weir::apply {

constexpr const char* resent_ddl =
    "CREATE TABLE IF NOT EXISTS _resent(stream INTEGER NOT NULL, id INTEGER NOT NULL, time INTEGER NOT NULL, "
    "PRIMARY KEY (stream, id)) WITHOUT ROWID";

struct DeadLetterId {
    ObjectId stream;
    std::int64_t id = 0;  // not negative
};

// Three Feistel rounds: evenly spread, as the dedup index needs, and reversible. `lo` is odd, as in every fingerprint.
inline record::Fingerprint resend_key(DeadLetterId letter) {
    const std::uint64_t middle = letter.stream.packed() ^ mix64(static_cast<std::uint64_t>(letter.id));
    const std::uint64_t lo = ((static_cast<std::uint64_t>(letter.id) << 1) ^ mix64(middle)) | 1;
    return {middle ^ mix64(lo), lo};
}

// Any other key is a keyed hash, which names an existing letter of an existing stream with a chance below 2^-70.
inline DeadLetterId letter_of(record::Fingerprint key) {
    const std::uint64_t middle = key.hi ^ mix64(key.lo);
    const std::uint64_t id = (key.lo ^ mix64(middle)) >> 1;
    return {ObjectId::from_packed(middle ^ mix64(id)), static_cast<std::int64_t>(id)};
}

}  // namespace weir::apply
