#include "flow/joined_views.h"

#include "base/wire.h"
#include "durable/checkpoint.h"
#include "flow/row_changes.h"

#include <cstring>
#include <string>
#include <utility>

namespace weir::apply {

Result<std::unique_ptr<JoinedViews>> JoinedViews::open(const std::vector<record::StreamPtr>& views,
                                                       const stream::Timeline::Options& options,
                                                       stream::StateDrafts& drafts, WaitsAt waits_at) {
    std::unique_ptr<JoinedViews> made(new JoinedViews(drafts, std::move(waits_at)));
    stream::Timeline::Options own = options;
    own.prefix += 'n';
    made->notes_ = TRY(stream::Timeline::open(own, drafts));
    made->timelines_.push_back(made->notes_.get());
    made->options_ = options;
    for (const record::StreamPtr& view : views)
        TRY(made->open_table(view));
    return made;
}

Status JoinedViews::open_table(const record::StreamPtr& view) {
    stream::Timeline::Options own = options_;
    own.prefix += object_key('t', view->id);
    views_[view->id] = TRY(Table::open(view, own, drafts_));
    for (stream::Timeline* timeline : table(view->id).timelines())
        timelines_.push_back(timeline);
    return {};
}

Result<std::string> JoinedViews::replace(ObjectId old, const record::StreamPtr& next) {
    for (stream::Timeline* timeline : table(old).timelines())
        std::erase(timelines_, timeline);
    views_.erase(old);
    TRY(open_table(next));
    return options_.prefix + object_key('t', old);
}

Status JoinedViews::change(ObjectId source, std::string_view key, const std::vector<store::Value>* row) {
    std::vector<store::Value> parts;
    std::vector<std::string> scratch;
    TRY(view_key_values(table(source).definition(), key, parts, scratch));
    TRY(table(source).put(parts, row));
    if (row != nullptr && on_new_row) TRY(on_new_row(source, parts));
    for (stream::Timeline* timeline : timelines_)
        TRY(spill_if_large(*timeline, drafts_));
    return {};
}

Status JoinedViews::put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) {
    if (const auto& view = table(source).definition().view; view && view->has_windows) {
        const std::string keys = object_key('k', source);
        TRY(row != nullptr ? notes_->put_name(keys, key, "") : notes_->erase_name(keys, key));
    }
    const std::optional<LogIndex> index = waits_at_();
    if (!index) return change(source, key, row);
    std::string name(bytes_of(beu64(index->value))), bytes;
    name.append(bytes_of(beu64(source.packed()))).append(key);
    for (std::size_t c = 0; row != nullptr && c < row->size(); ++c)
        append_row_value(bytes, (*row)[c]);
    TRY(notes_->put_name("q", name, bytes));
    return spill_if_large(*notes_, drafts_);
}

Status JoinedViews::remove_before(ObjectId source, std::string_view key) {
    // Ends: each turn removes one.
    for (;;) {
        const auto oldest = TRY(notes_->at_or_after_name(object_key('k', source), ""));
        if (!oldest || oldest->name >= key) return {};
        TRY(put(source, std::string(oldest->name), nullptr));
    }
}

Status JoinedViews::catch_up(LogIndex through) {
    struct Head {
        beu64 index, view;
    } head;
    // Ends: each turn takes one.
    for (std::vector<store::Value> row;; row.clear()) {
        const auto oldest = TRY(notes_->at_or_after_name("q", ""));
        if (!oldest) return {};
        if (oldest->name.size() < sizeof head) return Error{Errc::corrupt, "a change of a joined view is malformed"};
        const std::string name(oldest->name), bytes(oldest->value);
        std::memcpy(&head, name.data(), sizeof head);
        if (head.index > through.value) return {};
        TRY(notes_->erase_name("q", name));
        TRY(read_row(bytes, row));
        TRY(change(ObjectId::from_packed(head.view), std::string_view(name).substr(sizeof head),
                   row.empty() ? nullptr : &row));
    }
}

}  // namespace weir::apply
