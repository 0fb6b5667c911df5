#include "archive/reader.h"

#include "archive/log_walk.h"
#include "os/thread.h"
#include "record/time.h"

#include <algorithm>
#include <map>
#include <thread>
#include <tuple>

namespace weir::archive {
namespace {

constexpr std::size_t downloads_max = 8;

std::string place_text(ShardId shard, LogIndex index, std::int64_t time_ms) {
    return concat(shard.value, ':', index.value, " of ", record::format_rfc3339(time_ms));
}

}  // namespace

Reader::Reader(const connection::Connection& connection, const connection::OnRetry& on_retry) {
    while (stores_.size() < downloads_max)
        stores_.push_back(adapters::file_store(connection, on_retry));
}

Result<std::string> Reader::Objects::get(std::size_t number) {
    if (number < first_ || number - first_ >= fetched_.size() || !fetched_[number - first_]) {
        first_ = number;
        fetched_.assign(std::min(downloads_max, paths_.size() - number), std::nullopt);
        std::vector<std::jthread> downloads;  // they are joined at the end of this block
        downloads.reserve(fetched_.size());
        for (std::size_t i = 0; i < fetched_.size(); i++) {
            downloads.push_back(os::start_thread(
                "weir-download", [this, i] { fetched_[i] = read_object(*reader_.stores_[i], paths_[first_ + i]); }));
        }
    }
    return *std::exchange(fetched_[number - first_], std::nullopt);
}

Result<LogHead> Reader::log_head(const LogName& name) {
    return TRY(log_object_of(name, TRY(read_object(store(), name.path)))).head;
}

// Any intact object will do, so that damage at one place does not keep a restore from another.
Result<ShardId> Reader::shard_of(const Listing& history) {
    Error failure = make_error(Errc::corrupt, "history ", history.id, " has neither a base nor a log");
    for (const LogIndex index : history.bases) {
        const Result<Base> base = read_base(store(), history.id, index);
        if (base) return base.value().manifest.shard;
        failure = base.error();
    }
    for (std::size_t i = 0; i < std::min(history.log.size(), downloads_max); i++) {
        const Result<LogHead> head = log_head(history.log[i]);
        if (head) return head.value().shard;
        failure = head.error();
    }
    return failure;
}

Result<std::vector<Mark>> Reader::marks(const Listing& history, LogIndex after) {
    std::vector<std::string> paths;
    for (const LogIndex index : history.marks)
        if (index >= after) paths.push_back(marks_path(history.id, index));
    Objects objects(*this, paths);
    std::vector<Mark> all;
    for (std::size_t i = 0; i < paths.size(); i++) {
        const Result<std::vector<Mark>> some = decode_marks(TRY(objects.get(i)));
        if (!some) return damaged(paths[i]);
        all.insert(all.end(), some.value().begin(), some.value().end());
    }
    return all;
}

Result<std::vector<Mark>> Reader::row_marks(const Listing& history, LogIndex after, ObjectId table, Side side,
                                            std::size_t count, Mark::Kind kind) {
    std::vector<std::string> paths;
    for (const LogName& name : history.row_marks)
        if (name.last > after) paths.push_back(name.path);
    if (side == Side::last) std::ranges::reverse(paths);
    Objects objects(*this, paths);
    const LogIndex end = history.end();                                  // a mark is uploaded before its entry
    std::map<std::tuple<LogIndex, ObjectId, std::int64_t>, Mark> found;  // the objects of two leaders may overlap
    for (std::size_t i = 0; i < paths.size() && found.size() < count; i++) {
        const Result<std::vector<Mark>> some = decode_marks(TRY(objects.get(i)));
        if (!some) return damaged(paths[i]);
        for (const Mark& mark : some.value()) {
            if (mark.index < after || mark.index > end || (!table.is_null() && mark.object != table)) continue;
            if (mark.kind != kind) continue;
            found[{mark.index, mark.object, mark.changes_from}] = mark;
            if (found.size() > count) found.erase(side == Side::last ? found.begin() : std::prev(found.end()));
        }
    }
    std::vector<Mark> all;
    all.reserve(found.size());
    for (auto& placed : found)
        all.push_back(std::move(placed.second));
    return all;
}

Result<Base> Reader::base_before(const Listing& history, const Point& point) {
    if (history.bases.empty())
        return make_error(Errc::not_found, "history ", history.id, " has no complete base, so it cannot be restored");
    if (point.index && *point.index > history.end())
        return make_error(Errc::not_found, "history ", history.id, " ends before that, at index ", history.end().value);
    for (auto index = history.bases.rbegin(); index != history.bases.rend(); ++index) {
        if (point.index && *index > *point.index) continue;
        Base base = TRY(read_base(store(), history.id, *index));
        if (!point.time_ms || base.head.time_ms <= *point.time_ms) return base;
    }
    const Base first = TRY(read_base(store(), history.id, history.bases.front()));
    return make_error(Errc::not_found, "history ", history.id, " does not go back that far: its first base is at ",
                      place_text(first.manifest.shard, first.head.index, first.head.time_ms));
}

shard::AskSender Reader::sender_of(const Listing& history, const Base& base) {
    std::vector<std::string> paths;
    std::vector<std::size_t> first_pieces;
    for (const std::vector<Piece>& file : base.pieces) {
        first_pieces.push_back(paths.size());
        for (const Piece& piece : file)
            paths.push_back(piece_path(history.id, piece));
    }
    const auto objects = std::make_shared<Objects>(*this, std::move(paths));
    return [&base, objects, first_pieces](const shard::CopyRequest& request) -> Result<std::string> {
        if (request.kind != shard::CopyRequest::Kind::read) return base.manifest.encode();
        return objects->get(first_pieces[request.file] + request.offset / shard::copy_piece_bytes);
    };
}

Result<apply::CopyPoint> Reader::read_log(const Listing& history, const Base& base, const Point& point,
                                          const std::function<Status(std::string_view stored)>& take) {
    const LogIndex wanted = point.index.value_or(history.end());
    apply::CopyPoint reached = base.manifest.point;
    const auto take_entry = [&](const LogEntry& entry) -> Result<bool> {
        if (entry.index > wanted) return false;
        if (entry.is_command) {
            const std::int64_t time_ms = TRY(log::decode_entry(entry.payload)).append_time_ms;
            if (point.time_ms && time_ms > *point.time_ms) return false;
            reached.append_time_ms = time_ms;
        }
        reached.index = entry.index;
        reached.term = entry.term;
        TRY(take(entry.stored));
        return true;
    };
    const auto with_advice = [&](const Error& error) {
        if (error.code != Errc::not_found && error.code != Errc::corrupt) return error;
        return make_error(error.code, error.detail, ". The last point before that is ",
                          place_text(base.manifest.shard, reached.index, reached.append_time_ms));
    };

    std::vector<const LogName*> names;
    std::vector<std::string> paths;
    for (const LogName& name : history.log) {
        if (name.last <= base.head.index) continue;
        names.push_back(&name);
        paths.push_back(name.path);
    }
    Objects objects(*this, std::move(paths));
    LogWalk walk(base.head.index, base.head.history);
    const auto is_done = [&] { return walk.has_stopped() || walk.last() >= wanted; };
    const auto add = [&](std::size_t number) -> Status {
        const LogObject object = TRY(log_object_of(*names[number], TRY(objects.get(number))));
        TRY(walk.check_joins(object.head));
        return walk.add(*names[number], object, take_entry);
    };
    for (std::size_t i = 0; i < names.size() && !(is_done() && names[i]->first > walk.last()); i++)
        if (const Status added = add(i); !added) return with_advice(added.error());
    if (is_done()) return reached;
    return with_advice({Errc::not_found, "the log has a gap, because it ends before the next base"});
}

}  // namespace weir::archive
