#include "postgres/held_inserts.h"

#include "binder/tokens.h"
#include "statement/held_rows.h"

#include <algorithm>
#include <utility>

namespace weir::postgres {

using statement::HeldRows;

void append_rows(HeldRows& rows, const HeldRows& more) {
    if (more.count == 0 && more.seen.empty()) return;
    rows.stream = more.stream;
    rows.id = more.id;
    if (rows.seen.empty()) {
        rows.read_at = more.read_at;
        rows.version = more.version;
    }
    rows.lines += more.lines;
    rows.seen += more.seen;
    if (more.count > 0) statement::note_mark(rows, more.deletion);
    if (rows.erasure.empty()) rows.erasure = more.erasure;
    rows.keeps_history |= more.keeps_history;
    rows.count += more.count;
}

const HeldRows* HeldInserts::find(std::string_view stream) const {
    const HeldRows* rows = sql::find_named(streams_, stream, &HeldRows::stream);
    return rows != nullptr && rows->count > 0 ? rows : nullptr;
}

std::int64_t HeldInserts::count() const {
    std::int64_t sum = 0;
    for (const HeldRows& rows : streams_)
        sum += rows.count;
    return sum;
}

std::size_t HeldInserts::bytes() const {
    std::size_t sum = 0;
    for (const HeldRows& rows : streams_)
        sum += sizeof rows + rows.lines.size() + rows.seen.size();
    return sum;
}

bool HeldInserts::add(HeldRows rows) {
    if (const auto same = std::ranges::find(streams_, rows.id, &HeldRows::id); same == streams_.end()) {
        streams_.push_back(std::move(rows));
    } else {
        append_rows(*same, rows);
    }
    return bytes() <= HeldRows::bytes_max && count() <= HeldRows::count_max && share_.resize(bytes());
}

HeldInserts::Mark HeldInserts::mark() const {
    Mark mark;
    for (const HeldRows& rows : streams_)
        mark.push_back({rows.lines.size(), rows.seen.size(), rows.count, !rows.erasure.empty(), rows.keeps_history});
    return mark;
}

void HeldInserts::go_back_to(const Mark& mark) {
    streams_.resize(std::min(streams_.size(), mark.size()));
    for (std::size_t i = 0; i < streams_.size(); ++i) {
        if (streams_[i].index.bytes > mark[i].lines) streams_[i].index = {};
        streams_[i].lines.resize(mark[i].lines);
        streams_[i].lines.shrink_to_fit();
        streams_[i].seen.resize(mark[i].seen);
        streams_[i].seen.shrink_to_fit();
        streams_[i].count = mark[i].count;
        if (!mark[i].erases) streams_[i].erasure.clear();
        streams_[i].keeps_history = mark[i].keeps_history;
    }
    (void)share_.resize(bytes());  // it shrinks
}

std::vector<HeldRows> HeldInserts::take() {
    (void)share_.resize(0);
    return std::exchange(streams_, {});
}

}  // namespace weir::postgres
