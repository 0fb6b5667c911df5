#include "archive/lineage.h"

#include "base/number_text.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

namespace weir::archive {
namespace {

using Ancestors = std::map<std::string, std::int64_t>;  // when the line left each

Result<Ancestors> read_ancestors(adapters::FileStore& store, const std::string& history) {
    const std::string folder = history + "/follows/";
    Ancestors ancestors;
    TRY(store.list(folder, [&](const adapters::StoredFile& file) {
        const std::string name = file.path.substr(folder.size());
        if (!name.starts_with('.')) ancestors[name] = 0;  // a folder has hidden files while it writes
        return Status();
    }));
    for (auto& [name, left_ms] : ancestors)
        left_ms = leading_number<std::int64_t>(TRY(read_object(store, folder + name)));
    return ancestors;
}

Result<std::int64_t> last_append_ms_of(Reader& reader, const Listing& history) {
    const std::int64_t base_ms = TRY(read_base(reader.store(), history.id, history.bases.back())).head.time_ms;
    return history.log.empty() ? base_ms : std::max(base_ms, TRY(reader.log_head(history.log.back())).time_ms);
}

}  // namespace

Status put_lineage(adapters::FileStore& store, const std::string& history, const std::string& parent,
                   std::int64_t now_ms) {
    Ancestors ancestors = TRY(read_ancestors(store, parent));
    ancestors[parent] = now_ms;
    for (const auto& [name, left_ms] : ancestors) {
        const std::string path = concat(history, "/follows/", name);
        TRY(store.put(path, seal(path, std::to_string(left_ms))));
    }
    return {};
}

Result<Listing> newest_successor(Reader& reader, const std::string& id) {
    std::vector<std::pair<Listing, Ancestors>> line;
    std::vector<Listing> histories = TRY(list_histories(reader.store(), ""));
    for (Listing& history : histories) {
        if (history.bases.empty()) continue;
        Ancestors ancestors = TRY(read_ancestors(reader.store(), history.id));
        if (history.id == id || ancestors.contains(id)) line.emplace_back(std::move(history), std::move(ancestors));
    }
    if (histories.empty())
        return make_error(Errc::not_found, "the archive ", reader.store().uri(""),
                          " is empty. Check its address and its mount. For the first start of a new server, leave "
                          "archive.restore unset, and then set it to the history in sys.archive");
    if (line.empty())
        return make_error(Errc::not_found, "neither history ", id, " nor a successor of it has a base in ",
                          reader.store().uri(""), ": look at `weir archive ls`");
    const auto newest = std::ranges::max_element(line, {}, [](const auto& one) { return one.second.size(); });
    for (const auto& other : line) {
        if (&other == &*newest) continue;
        const auto left = newest->second.find(other.first.id);
        if (left == newest->second.end() || TRY(last_append_ms_of(reader, other.first)) > left->second)
            return make_error(Errc::conflict, "the histories ", other.first.id, " and ", newest->first.id,
                              " went on side by side. Look at `weir archive ls`, and run `weir archive restore` with "
                              "--history, or move the wrong one out of the archive");
    }
    return std::move(newest->first);
}

}  // namespace weir::archive
