#include "archive/listing.h"

#include "base/number_text.h"
#include "os/digest.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace weir::archive {
namespace {

// Returns the text up to `separator`, and removes both from `text`.
std::string_view take_until(std::string_view& text, char separator) {
    const std::string_view part = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return part;
}

std::optional<LogIndex> index_from(std::string_view text) {
    const auto number = number_from<std::uint64_t>(text);
    return number ? std::optional(LogIndex(*number)) : std::nullopt;
}

void add_name(std::map<std::string, Listing>& histories, const std::string& path) {
    std::string_view rest = path;
    const std::string id(take_until(rest, '/'));
    const std::string_view kind = take_until(rest, '/');
    const auto history = [&]() -> Listing& { return histories.try_emplace(id, Listing{id}).first->second; };
    if (kind == "log" || kind == "rows") {
        if (kind == "log") (void)take_until(rest, '/');
        const auto first = index_from(take_until(rest, '-')), last = index_from(rest);
        if (first && last && *first <= *last)
            (kind == "log" ? history().log : history().row_marks).push_back({*first, *last, path});
    } else if (kind == "pieces") {
        const auto base = index_from(take_until(rest, '/'));
        if (base && os::parse_digest(rest)) history().pieces.push_back({*base, std::string(rest)});
    } else if (const auto index = index_from(rest); index && (kind == "bases" || kind == "marks")) {
        (kind == "bases" ? history().bases : history().marks).push_back(*index);
    }
}

}  // namespace

LogIndex Listing::end() const {
    LogIndex last = bases.empty() ? LogIndex() : bases.back();
    for (const LogName& name : log)
        last = std::max(last, name.last);
    return last;
}

Result<std::vector<Listing>> list_histories(adapters::FileStore& store, const std::string& prefix) {
    std::map<std::string, Listing> by_id;
    const auto add = [&by_id](const adapters::StoredFile& file) {
        add_name(by_id, file.path);
        return Status();
    };
    // What cannot be listed must not look as if it were not there.
    const auto refuse = [](const adapters::Obstacle& obstacle) {
        return obstacle.path == "lost+found" ? Status() : make_error(Errc::io, obstacle.path, ": ", obstacle.why);
    };
    TRY(store.list(prefix, add, refuse));
    std::vector<Listing> histories;
    for (auto& [id, history] : by_id) {
        std::ranges::sort(history.log, {}, [](const LogName& name) { return std::pair(name.first, name.last); });
        std::ranges::sort(history.row_marks, {}, &LogName::last);
        std::ranges::sort(history.bases);
        std::ranges::sort(history.marks);
        std::ranges::sort(history.pieces, {}, &Piece::base);
        histories.push_back(std::move(history));
    }
    return histories;
}

Result<Listing> list_history(adapters::FileStore& store, const std::string& id, std::string_view part) {
    std::vector<Listing> found = TRY(list_histories(store, concat(id, '/', part)));
    return found.empty() ? Listing{id} : std::move(found.front());
}

Result<std::string> read_object(adapters::FileStore& store, const std::string& path) {
    const Result<std::string> object = store.get(path);
    if (object) return unseal(path, object.value());
    return object.error().code == Errc::not_found ? make_error(Errc::corrupt, path, " is missing") : object.error();
}

Result<LogObject> log_object_of(const LogName& name, std::string content) {
    Result<LogObject> object = LogObject::decode(std::move(content));
    if (!object || object.value().head.first != name.first || object.value().head.last != name.last)
        return damaged(name.path);
    return object;
}

Result<Base> read_base(adapters::FileStore& store, const std::string& history, LogIndex index) {
    const std::string path = base_path(history, index);
    Result<Base> base = Base::decode(TRY(read_object(store, path)));
    if (!base && base.error().code == Errc::unsupported) return base;
    if (!base || base.value().manifest.point.index != index || !base.value().lists_all_pieces()) return damaged(path);
    return base;
}

}  // namespace weir::archive
