// The state store on LMDB.
//
//   key      as given up to 480 bytes; a longer one as its first 480 bytes and the XXH3-128 of all of it, so
//            that prefixes of up to 480 bytes still find it (the order among long keys that share 480 bytes is
//            the hash's)
//   value    crc u32 | key size u32 | the key, when it was longer, else nothing | value bytes
//            the CRC-32C is over the whole key and everything behind the crc
//
// LMDB holds the pages that a transaction changes in memory until its end, and their memory for good. A commit of more
// is written down first, in order and behind all keys: its orders, under 255 'o' and a number, and with the last of
// them the key 255 'z', which makes it one that happened. Then they are carried out, a transaction for so many, which
// deletes them too. Opening the store carries out what is left, or forgets it where 255 'z' is absent.
//
//   orders   of each change: kind u8 (0 delete, 1 put, 2 delete a prefix) | key size u32 | key | value size u32 | value
//
// The file never shrinks, except by rewrite(). That needs room for a copy. So when disk space is short, the blocks of
// free pages are given back in place, which leaves holes in the file.
#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/wire.h"
#include "os/mapped_file.h"
#include "os/real_disk.h"
#include "os/snapshot.h"
#include "os/thread.h"
#include "stream/detail/lmdb_environment.h"
#include "stream/detail/lmdb_free_pages.h"
#include "stream/detail/lmdb_sizes.h"
#include "stream/state_store.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <xxhash.h>

namespace weir::stream {

namespace {

using detail::lmdb_error;
using detail::lmdb_status;
using detail::LmdbEnvironment;
using detail::LmdbEnvironmentPtr;
using detail::LmdbSizes;
using Transaction = detail::LmdbTransaction;

constexpr std::size_t plain_key_bytes_max = 480;
constexpr std::uint64_t scratch_commit_bytes = 8 << 20;  // without a sync a commit costs little
constexpr std::uint64_t released_bytes_min = 4 << 20;

MDB_val val_of(std::string_view bytes) {
    return {bytes.size(), const_cast<char*>(bytes.data())};
}
std::string_view view_of(const MDB_val& val) {
    return {static_cast<const char*>(val.mv_data), val.mv_size};
}

std::string stored_key(std::string_view key) {
    if (key.size() <= plain_key_bytes_max) return std::string(key);
    std::string out(key.substr(0, plain_key_bytes_max));
    XXH128_canonical_t hash;
    XXH128_canonicalFromHash(&hash, XXH3_128bits(key.data(), key.size()));
    out.append(reinterpret_cast<const char*>(hash.digest), sizeof hash.digest);
    return out;
}

struct Item {
    std::string_view key;
    std::string_view value;
};

std::string_view kept_key_of(std::string_view key) {
    return key.size() > plain_key_bytes_max ? key : std::string_view();
}

std::size_t item_bytes(std::string_view key, std::string_view value) {
    return 2 * sizeof(le32) + kept_key_of(key).size() + value.size();
}

// `to` has room for item_bytes().
void write_item(std::string_view key, std::string_view value, char* to) {
    const std::string_view kept_key = kept_key_of(key);
    const le32 key_size(static_cast<std::uint32_t>(kept_key.size()));
    char* const covered = to + sizeof(le32);
    std::memcpy(covered, &key_size, sizeof key_size);
    char* const end = std::ranges::copy(value, std::ranges::copy(kept_key, covered + sizeof key_size).out).out;
    const le32 crc(crc32c(crc32c(0, key), {covered, static_cast<std::size_t>(end - covered)}));
    std::memcpy(to, &crc, sizeof crc);
}

Result<Item> decode_item(std::string_view raw_key, std::string_view bytes) {
    WireReader reader(bytes);
    const std::uint32_t crc = reader.u32();
    const std::string_view covered = bytes.substr(std::min<std::size_t>(4, bytes.size()));
    const std::string_view kept_key = reader.bytes();
    if (!reader.ok()) return Error{Errc::corrupt, "state store: a value is cut short"};
    Item item{raw_key.size() > plain_key_bytes_max ? kept_key : raw_key, reader.take(reader.left())};
    if (crc32c(crc32c(0, item.key), covered) != crc) return Error{Errc::corrupt, "state store: a value's CRC is wrong"};
    return item;
}

constexpr std::string_view orders_prefix = "\xffo";
constexpr std::string_view orders_end = "\xffz";

std::string orders_key(std::uint32_t number) {
    return concat(orders_prefix, bytes_of(beu32(number)));
}

// What a change says, without owning it.
struct Order {
    enum Kind : std::uint8_t { remove, put, remove_prefix };
    Kind kind = remove;
    std::string_view key, value;

    static Order of(const StateChange& change) {
        if (change.is_prefix) return {remove_prefix, change.key, {}};
        return change.value ? Order{put, change.key, *change.value} : Order{remove, change.key, {}};
    }
};

constexpr std::uint64_t map_bytes_small = 128 << 20;

class LmdbStore final : public StateStore {
  public:
    explicit LmdbStore(std::uint64_t commit_bytes) : commit_bytes_(commit_bytes) {}

    Status open(const std::string& dir, std::uint64_t map_bytes) {
        std::error_code made;
        std::filesystem::create_directories(dir, made);
        if (made) return Error{Errc::io, concat("state store: make ", dir, ": ", made.message()), made.value()};
        dir_ = dir;
        map_bytes_ = map_bytes;
        // An emulator or `ulimit -v` may refuse so many addresses. A smaller map grows when it is full.
        Status opened = open_environment(map_bytes_);
        while (!opened && opened.error().os_errno == ENOMEM && map_bytes_ > map_bytes_small) {
            map_bytes_ /= 8;
            opened = open_environment(map_bytes_);
        }
        TRY(std::move(opened));
        TRY(check_end(dir + "/data.mdb"));
        kept_bytes_ = std::filesystem::file_size(dir + "/data.mdb", made);
        counts_sizes_ = TRY(LmdbSizes::are_counted(TRY(begin_reading())));
        return with_disk_space([this] { return finish_commit(); });
    }

    // A file without a name: it goes with the process, however that ends.
    Status open_scratch(const std::string& path, std::uint64_t map_bytes) {
        is_scratch_ = true;
        map_bytes_ = map_bytes;
        std::error_code gone;
        std::filesystem::remove(path, gone);  // of a process that ended between here and below
        // Readers take no place in a table: the only writer is the thread that reads, until nobody writes any more.
        auto opened = LmdbEnvironment::open(path, map_bytes, MDB_NOTLS | MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC);
        std::filesystem::remove(path, gone);
        environment_.set(TRY(std::move(opened)));
        return {};
    }

    Result<std::optional<std::string>> get(std::string_view key) override {
        if (key.empty()) return std::optional<std::string>();
        const Transaction reading = TRY(begin_reading());
        const std::string raw = stored_key(key);
        MDB_val raw_key = val_of(raw);
        MDB_val raw_value{};
        const int code = mdb_get(reading.txn(), reading.environment().table(), &raw_key, &raw_value);
        std::optional<std::string> value;
        if (code == MDB_SUCCESS) {
            const Item item = TRY(decode_item(raw, view_of(raw_value)));
            if (item.key == key) value.emplace(item.value);  // else of the same hash: not in 2^64 tries
        } else if (code != MDB_NOTFOUND) {
            return lmdb_error(code, "get");
        }
        reading.environment().was_read(os::MappedFile::random_read_bytes + raw_value.mv_size);
        return value;
    }

    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view key, std::string_view value)>& on_item) override {
        const Transaction reading = TRY(begin_reading());
        if (prefix.empty() && !is_scratch_) TRY(check_keys(reading));
        return scan_in(reading, prefix, on_item);
    }

    Status commit_after(const StateSource& before, const std::vector<StateChange>& changes) override {
        TRY(with_disk_space([&] { return try_to_commit(before, changes); }));
        if (is_scratch_) return {};
        const std::uint64_t live = TRY(live_bytes(""));
        kept_bytes_ = std::max(kept_bytes_, live);
        const bool is_short = kept_bytes_ - live >= released_bytes_min && free_bytes() < 2 * limits::disk_reserve_bytes;
        return is_short ? release_free_pages() : Status();
    }

    Result<std::uint64_t> live_bytes(std::string_view owner) override {
        const Transaction reading = TRY(begin_reading());
        return owner.empty() ? LmdbSizes::live_bytes(reading) : LmdbSizes::live_bytes(reading, owner);
    }

    Result<std::unique_ptr<StateStore>> make_scratch() override {
        auto scratch = std::make_unique<LmdbStore>(commit_bytes_);
        TRY(scratch->open_scratch(dir_ + "/scratch", map_bytes_));
        return std::unique_ptr<StateStore>(std::move(scratch));
    }

    // Item by item: LMDB's own compacting copy keeps the unused bytes of pages, and deleted keys in its branch pages.
    Status rewrite() override {
        const std::string path = dir_ + "/data.mdb", copy = dir_ + "/rewritten";
        std::error_code failed;
        std::filesystem::remove(copy, failed);
        const std::uint64_t live = TRY(live_bytes(""));
        if (!has_room_for_copy(live) && kept_bytes_ >= live + released_bytes_min) TRY(release_free_pages());
        if (!has_room_for_copy(live))
            return make_error(Errc::disk_full, "state store: there is no room for a copy of ", path);
        if (Status copied = copy_items(copy); !copied) {
            std::filesystem::remove(copy, failed);
            return copied;
        }
        std::filesystem::rename(copy, path, failed);
        if (failed)
            return Error{Errc::io, concat("state store: replace ", path, ": ", failed.message()), failed.value()};
        TRY(open_again(map_bytes_));
        kept_bytes_ = 0;
        return os::make_real_disk()->sync_dir(dir_);
    }

  private:
    std::uint64_t free_bytes() const {
        std::error_code failed;
        return std::filesystem::space(dir_, failed).available;
    }

    // A copy must not make the node refuse events. Where it does already, the copy may be what frees space.
    bool has_room_for_copy(std::uint64_t bytes) const {
        constexpr std::uint64_t reserve = limits::disk_reserve_bytes;
        const std::uint64_t free = free_bytes();
        return free >= bytes + (free < reserve ? reserve / 6 : reserve);
    }

    Status release_free_pages() {
        TRY(open_again(map_bytes_));  // ends all reads of older snapshots
        const Transaction reading = TRY(begin_reading());
        kept_bytes_ = TRY(LmdbSizes::live_bytes(reading));
        return reading.release_free_pages();
    }

    // Reads all keys of a store that has no sizes yet.
    Status count_sizes() {
        LmdbSizes sizes;
        {
            const Transaction reading = TRY(begin_reading());
            TRY(walk(reading, "", [&sizes](MDB_cursor*, std::string_view key, std::string_view value) {
                sizes.add(key, value.size());
                return true;
            }));
        }
        Transaction writing = TRY(begin());
        TRY(sizes.store(writing));
        TRY(writing.commit(dir_));
        counts_sizes_ = true;
        return {};
    }

    Status copy_items(const std::string& path) const {
        const LmdbEnvironmentPtr copy =
            TRY(LmdbEnvironment::open(path, map_bytes_, MDB_NOTLS | MDB_NOSUBDIR | MDB_NOLOCK));
        std::optional<Transaction> part = TRY(Transaction::to_write(copy));
        std::uint64_t bytes = 0;
        const auto add = [&](std::string_view key, std::string_view value) -> Status {
            MDB_val raw_key = val_of(key), raw_value = val_of(value);
            TRY(lmdb_status(mdb_put(part->txn(), copy->table(), &raw_key, &raw_value, MDB_APPEND), "copy"));
            bytes += 2 * (key.size() + value.size());
            if (bytes < commit_bytes_) return {};
            bytes = 0;
            TRY(part->commit(dir_));
            part.emplace(TRY(Transaction::to_write(copy)));
            return {};
        };
        const Transaction reading = TRY(begin_reading());
        TRY(check_keys(reading));  // the copy would hide the damage
        Status added;
        TRY(walk(reading, "", [&](MDB_cursor*, std::string_view key, std::string_view value) {
            return (added = add(key, value)).has_value();
        }));
        return added ? part->commit(dir_) : added;
    }

    // Again with a larger map where `commit` finds it full. After a failed write LMDB refuses all transactions: then
    // the environment is opened again, so that the same commit can be made again.
    template <class Commit>
    Status with_disk_space(Commit&& commit) {
        for (;;) {
            Status done = commit();
            if (done || is_scratch_) return done;
            const bool is_map_full = done.error().code == Errc::disk_full && done.error().os_errno == 0;
            if (!is_map_full) {
                if (!TRY(Transaction::to_read(environment_.get()))) TRY(open_again(map_bytes_));
                return done;
            }
            TRY(open_again(2 * TRY(environment_.get()->look()).me_mapsize));
        }
    }

    Status try_to_commit(const StateSource& before, const std::vector<StateChange>& changes) {
        // The disk was full when this was carried out, and it is made again. Its orders are there: written down anew
        // beside those that are left, a start could meet some of both.
        if (!is_scratch_ && TRY(get(orders_end))) return carry_out();
        if (!is_scratch_ && !counts_sizes_) TRY(count_sizes());
        const std::vector<const StateChange*> ordered = in_order(changes);
        if (!is_scratch_ && (before || !TRY(fits(ordered)))) {
            TRY(write_down(before, ordered));
            return carry_out();
        }
        std::optional<Spending> part(std::in_place, *this, TRY(begin()));
        os::Pauses pauses(32);
        for (const StateChange* change : ordered) {
            pauses.step();
            if (is_scratch_ && part->spent() >= scratch_commit_bytes) {
                TRY(part->commit());
                part.emplace(*this, TRY(begin()));
            }
            CHECK(TRY(part->carry_out(Order::of(*change), UINT64_MAX)));
        }
        return part->commit();
    }

    Status open_environment(std::uint64_t map_bytes) {
        // NOTLS ties a reader to its transaction instead of its thread; nothing about durability changes.
        environment_.set(TRY(LmdbEnvironment::open(dir_, map_bytes, MDB_NOTLS)));
        return {};
    }

    // The thread that commits. A reader that comes meanwhile waits.
    Status open_again(std::uint64_t map_bytes) {
        const std::shared_ptr<os::Progress> closed = environment_.get()->closed();
        environment_.set(nullptr);
        while (!closed->wait_for(1, std::chrono::seconds(1))) {
        }  // a read ends by itself
        map_bytes_ = map_bytes;
        Status opened = open_environment(map_bytes);
        if (!opened) environment_.set(std::make_shared<LmdbEnvironment>());
        return opened;
    }

    Result<Transaction> begin_reading() const {
        for (;;) {
            LmdbEnvironmentPtr environment = environment_.get();
            if (environment && environment->env() == nullptr)
                return Error{Errc::io, "state store: it could not be opened again"};
            if (environment) {
                auto reading = TRY(Transaction::to_read(std::move(environment)));
                if (reading) return std::move(*reading);
                if (is_scratch_) return make_error(Errc::io, "state store: a write to ", dir_, " failed");
            }
            os::Progress never;  // the thread that commits opens it again
            (void)never.wait_for(1, std::chrono::milliseconds(1));
        }
    }

    // LMDB reads through its map: a file that was cut short would end the process by SIGBUS, without a word.
    Status check_end(const std::string& path) const {
        const LmdbEnvironmentPtr environment = environment_.get();
        const std::uint64_t page_bytes = environment->page_bytes();
        std::error_code failed;
        const std::uint64_t bytes = std::filesystem::file_size(path, failed);
        const std::uint64_t pages = bytes / page_bytes;
        const std::uint64_t needed = std::uint64_t{TRY(environment->look()).me_last_pgno} + 1;
        if (failed || pages >= needed) return {};
        if (detail::lmdb_free_pages_from(pages, path, page_bytes) == needed - pages) return {};
        return with_reason(Reason::bad_file,
                           make_error(Errc::corrupt, path, " has ", bytes, " bytes of ", needed * page_bytes,
                                      ": it was cut short. Restore the data directory from a backup"),
                           path);
    }

    // Stored items whose key, as it is stored, begins as `prefix` does; stop by returning false. on_item may delete the
    // item that its cursor is at.
    template <class OnItem>
    static Status walk(const Transaction& in, std::string_view prefix, OnItem&& on_item) {
        MDB_cursor* cursor = nullptr;
        TRY(lmdb_status(mdb_cursor_open(in.txn(), in.environment().table(), &cursor), "open a cursor"));
        const std::string_view begin = prefix.substr(0, plain_key_bytes_max);
        MDB_val key = val_of(begin);
        MDB_val value;
        int code = mdb_cursor_get(cursor, &key, &value, begin.empty() ? MDB_FIRST : MDB_SET_RANGE);
        os::Pauses pauses(64);
        while (code == MDB_SUCCESS) {
            pauses.step();
            const std::size_t bytes = key.mv_size + value.mv_size;
            const bool goes_on = view_of(key).starts_with(begin) && on_item(cursor, view_of(key), view_of(value));
            // Neighbours of a page hold other keys.
            in.environment().was_read(std::min(bytes * 16, bytes + os::MappedFile::random_read_bytes));
            if (!goes_on) break;
            code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
        }
        mdb_cursor_close(cursor);
        return code == MDB_NOTFOUND ? Status() : lmdb_status(code, "scan");
    }

    // A page has no checksum. Where its head is damaged, keys are missing, or those of another page are seen in their
    // place, and the values that are left are whole.
    static Status check_keys(const Transaction& reading) {
        MDB_stat stat{};
        TRY(lmdb_status(mdb_stat(reading.txn(), reading.environment().table(), &stat), "look"));
        std::string_view last;  // where LMDB has it, as long as the transaction reads
        std::uint64_t keys = 0;
        bool is_in_order = true;
        TRY(walk(reading, "", [&](MDB_cursor*, std::string_view key, std::string_view) {
            is_in_order = last < key;
            last = key;
            ++keys;
            return is_in_order;
        }));
        if (is_in_order && keys == stat.ms_entries) return {};
        return make_error(Errc::corrupt, "state store: a page is damaged: ",
                          is_in_order ? concat(keys, " values are found, and there were ", stat.ms_entries)
                                      : std::string("its keys are out of order"));
    }

    static Status scan_in(const Transaction& in, std::string_view prefix,
                          const std::function<bool(std::string_view, std::string_view)>& on_item) {
        Status status;
        TRY(walk(in, prefix, [&](MDB_cursor*, std::string_view raw_key, std::string_view raw_value) {
            if (raw_key.starts_with(LmdbSizes::prefix)) return true;
            Result<Item> item = decode_item(raw_key, raw_value);
            if (!item) {
                status = std::move(item).error();
                return false;
            }
            // Longer prefixes than a stored key has in the clear are compared on the whole key.
            return !item.value().key.starts_with(prefix) || on_item(item.value().key, item.value().value);
        }));
        return status;
    }

    // A write transaction, and about how much memory its pages take.
    class Spending {
      public:
        Spending(const LmdbStore& store, Transaction&& writing) : store_(store), writing_(std::move(writing)) {}

        std::uint64_t spent() const { return spent_; }
        bool has_room(std::size_t value_bytes, std::uint64_t bytes_max) const {
            return spent_ == 0 || spent_ + value_bytes <= bytes_max;
        }

        // False: its end would take more than `bytes_max`, and another transaction may have more room.
        Result<bool> carry_out(const Order& order, std::uint64_t bytes_max) {
            if (order.kind == Order::remove_prefix) return remove_prefix(order.key, bytes_max);
            // Alone on its page of orders, so the next transaction begins with it.
            const std::size_t bytes = order.kind == Order::put ? item_bytes(order.key, order.value) : 0;
            if (bytes > page_bytes() && !has_room(bytes, bytes_max)) return false;
            TRY(order.kind == Order::put ? put(order.key, order.value) : remove(order.key));
            return true;
        }

        Status put(std::string_view key, std::string_view value) {
            const std::string raw = stored_key(key);
            MDB_val raw_key = val_of(raw);
            MDB_val place{item_bytes(key, value), nullptr};  // written where it stays: a group's texts may be 15 MiB
            const MDB_dbi table = writing_.environment().table();
            int code = mdb_put(writing_.txn(), table, &raw_key, &place, MDB_RESERVE | MDB_NOOVERWRITE);
            if (code == MDB_KEYEXIST) {  // `place` is the old value
                sizes_.remove(raw, std::exchange(place.mv_size, item_bytes(key, value)));
                raw_key = val_of(raw);
                code = mdb_put(writing_.txn(), table, &raw_key, &place, MDB_RESERVE);
            }
            TRY(lmdb_status(code, "put"));
            sizes_.add(raw, place.mv_size);
            write_item(key, value, static_cast<char*>(place.mv_data));
            // An item that was written beside the last one shares its page, of which it takes up to twice its size.
            const auto at = std::bit_cast<std::uintptr_t>(place.mv_data), last = std::exchange(last_place_, at);
            if (std::max(at, last) - std::min(at, last) < page_bytes() / 4) {
                spent_ += 2 * (raw.size() + place.mv_size);
                return {};
            }
            writing_.environment().was_read(2 * os::MappedFile::random_read_bytes);  // the page, and a free one's place
            spent_ += page_bytes() + place.mv_size;  // a long key is there, too: count(DISTINCT) of long texts
            return {};
        }

        Status remove(std::string_view key) {
            const std::string raw = stored_key(key);
            MDB_val raw_key = val_of(raw);
            MDB_val old{};
            int code = mdb_get(writing_.txn(), writing_.environment().table(), &raw_key, &old);
            if (code == MDB_SUCCESS) {
                sizes_.remove(raw, old.mv_size);
                code = mdb_del(writing_.txn(), writing_.environment().table(), &raw_key, nullptr);
            }
            if (code != MDB_SUCCESS && code != MDB_NOTFOUND) return lmdb_error(code, "delete");
            spent_ += page_bytes();
            return {};
        }

        Result<bool> remove_prefix(std::string_view prefix, std::uint64_t bytes_max) {
            CHECK(prefix.size() <= plain_key_bytes_max);
            bool is_done = true;
            int deleted = MDB_SUCCESS;
            TRY(walk(writing_, prefix, [&](MDB_cursor* at, std::string_view key, std::string_view value) {
                is_done = spent_ < bytes_max;
                if (!is_done) return false;
                spent_ += key.size() + value.size();  // neighbours share their pages
                sizes_.remove(key, value.size());
                deleted = mdb_cursor_del(at, 0);
                return deleted == MDB_SUCCESS;
            }));
            if (deleted != MDB_SUCCESS) return lmdb_error(deleted, "delete");
            return is_done;
        }

        // The first orders that are left; nullopt: there are none. A copy, for what follows moves pages.
        Result<std::optional<std::pair<std::string, std::string>>> first_orders() const {
            std::optional<std::pair<std::string, std::string>> first;
            TRY(scan_in(writing_, orders_prefix, [&](std::string_view key, std::string_view value) {
                first.emplace(key, value);
                return false;
            }));
            return first;
        }

        Status commit() {
            if (store_.counts_sizes_) TRY(sizes_.store(writing_));
            return writing_.commit(store_.dir_);
        }

      private:
        std::uint64_t page_bytes() const { return writing_.environment().page_bytes(); }

        const LmdbStore& store_;
        std::uint64_t spent_ = 0;
        std::uintptr_t last_place_ = 0;  // the address of the last value that was put
        Transaction writing_;
        LmdbSizes sizes_;
    };

    Result<Transaction> begin() const { return Transaction::to_write(environment_.get()); }

    // Prefixes, then the others in key order: neighbours share pages, which then are touched once.
    static std::vector<const StateChange*> in_order(const std::vector<StateChange>& changes) {
        std::vector<const StateChange*> ordered;
        ordered.reserve(changes.size());
        for (const StateChange& change : changes)
            ordered.push_back(&change);
        os::Pauses comparing(1024);
        std::stable_sort(ordered.begin(), ordered.end(), [&](const StateChange* a, const StateChange* b) {
            comparing.step();
            return a->is_prefix != b->is_prefix ? a->is_prefix : a->key < b->key;
        });
        return ordered;
    }

    Result<bool> fits(const std::vector<const StateChange*>& changes) const {
        const std::uint64_t page_bytes = environment_.get()->page_bytes();
        std::uint64_t bytes = 0;
        for (const StateChange* change : changes) {
            if (change->is_prefix) {
                const Transaction reading = TRY(begin_reading());
                TRY(walk(reading, change->key, [&](MDB_cursor*, std::string_view key, std::string_view value) {
                    bytes += key.size() + value.size();
                    return bytes <= commit_bytes_;
                }));
            } else {
                bytes += page_bytes + (change->value ? item_bytes(change->key, *change->value) : 0);
            }
            if (bytes > commit_bytes_) return false;
        }
        return true;
    }

    // Lays orders down, as many together as fill a page.
    class OrderWriter {
      public:
        explicit OrderWriter(const LmdbStore& store)
            : store_(store), page_bytes_(store.environment_.get()->page_bytes()), writer_(orders_) {}

        Status add(const Order& order) {
            constexpr std::size_t page_head_bytes = 24;  // LMDB's, and what write_item() puts before the value
            constexpr std::size_t order_head_bytes = 9;
            pauses_.step();
            const std::size_t bytes = order_head_bytes + order.key.size() + order.value.size();
            if (!orders_.empty() && orders_.size() + bytes > page_bytes_ - page_head_bytes) TRY(put());
            writer_.u8(order.kind);
            writer_.bytes(order.key);
            writer_.bytes(order.value);
            return {};
        }

        // What follows begins a page.
        Status end_page() { return orders_.empty() ? Status() : put(); }

        // With this the commit has happened.
        Status end() {
            TRY(put());
            TRY(part_->put(orders_end, {}));
            return part_->commit();
        }

      private:
        Status put() {
            if (part_ && !part_->has_room(orders_.size(), store_.commit_bytes_)) {
                TRY(part_->commit());
                part_.reset();
            }
            if (!part_) part_.emplace(store_, TRY(store_.begin()));
            TRY(part_->put(orders_key(count_++), orders_));
            orders_.clear();
            return {};
        }

        const LmdbStore& store_;
        const std::uint64_t page_bytes_;
        std::optional<Spending> part_;
        std::uint32_t count_ = 0;
        std::string orders_;
        WireWriter writer_;
        os::Pauses pauses_{256};
    };

    Status write_down(const StateSource& before, const std::vector<const StateChange*>& changes) const {
        OrderWriter orders(*this);
        if (before) {
            TRY(before([&orders](std::string_view key, std::optional<std::string_view> value) {
                return orders.add({value ? Order::put : Order::remove, key, value.value_or("")});
            }));
            // A page that does not fit a part is begun again in the next one: what deletes a prefix goes on there only
            // if nothing before it on the page took all the room.
            TRY(orders.end_page());
        }
        for (const StateChange* change : changes)
            TRY(orders.add(Order::of(*change)));
        return orders.end();
    }

    Status carry_out() {
        for (bool is_done = false; !is_done;) {
            Spending part(*this, TRY(begin()));
            while (!is_done && part.spent() < commit_bytes_) {
                const auto first = TRY(part.first_orders());
                if (!first) {
                    TRY(part.remove(orders_end));
                    is_done = true;
                } else if (TRY(carry_out_orders(part, first->second))) {
                    TRY(part.remove(first->first));
                } else {
                    break;  // from their first again, in the next part: that changes nothing twice
                }
            }
            TRY(part.commit());
        }
        return {};
    }

    // False: the part is full before their end.
    Result<bool> carry_out_orders(Spending& part, std::string_view orders) const {
        os::Pauses pauses(32);
        WireReader reader(orders);
        while (!reader.at_end()) {
            pauses.step();
            const Order order{static_cast<Order::Kind>(reader.u8()), reader.bytes(), reader.bytes()};
            if (!reader.ok()) return Error{Errc::corrupt, "state store: the orders of a commit are cut short"};
            if (!TRY(part.carry_out(order, commit_bytes_))) return false;
        }
        return true;
    }

    // What a process that ended in the middle of a commit left.
    Status finish_commit() {
        if (TRY(get(orders_end))) return carry_out();
        for (bool is_done = false; !is_done;) {
            Spending part(*this, TRY(begin()));
            is_done = TRY(part.remove_prefix(orders_prefix, commit_bytes_));
            TRY(part.commit());
        }
        return {};
    }

    const std::uint64_t commit_bytes_;
    std::string dir_;
    std::uint64_t map_bytes_ = 0;
    std::uint64_t kept_bytes_ = 0;  // the most live bytes since free pages were last given back
    bool is_scratch_ = false, counts_sizes_ = false;
    os::Snapshot<LmdbEnvironment> environment_{nullptr};  // null: it is being opened again
};

}  // namespace

Result<std::unique_ptr<StateStore>> open_lmdb(const std::string& dir, std::uint64_t map_bytes,
                                              std::uint64_t commit_bytes) {
    auto store = std::make_unique<LmdbStore>(commit_bytes);
    TRY(store->open(dir, map_bytes));
    return std::unique_ptr<StateStore>(std::move(store));
}

}  // namespace weir::stream
