#include "flow/joins.h"

#include "flow/detail/json_elements.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t joined_events_max = 1024;               // at once
constexpr std::uint64_t path_factor = 0x9E37'79B9'7F4A'7C15;  // spreads the paths of nested elements. They are stored

template <class T>
void gather(std::vector<T>& values, const std::vector<std::uint32_t>& rows) {
    if (values.empty()) return;
    std::vector<T> gathered;
    gathered.reserve(rows.size());
    for (const std::uint32_t row : rows)
        gathered.push_back(values[row]);
    values = std::move(gathered);
}

}  // namespace

Result<std::unique_ptr<Joins>> Joins::open(JoinsPlan plan) {
    std::unique_ptr<Joins> joins(new Joins(std::move(plan)));
    for (const JoinPlan& planned : joins->plan_.joins) {
        Stage& stage = joins->stages_.emplace_back();
        stage.plan = &planned;
        TRY(stage.probes.compile(joins->plan_.schema, planned.probes));
        TRY(stage.rest.compile_condition(joins->plan_.schema, planned.rest_sql));
        TRY(stage.own.compile_condition(joins->plan_.schema, planned.own_sql));
    }
    return joins;
}

void Joins::look_up_in(ObjectId id, Table& table, stream::Timeline* overlay) {
    for (Stage& stage : stages_) {
        if (stage.plan->source.stream == nullptr || stage.plan->source.stream->id != id) continue;
        stage.table = &table;
        stage.overlay = overlay;
    }
}

// The batch keeps the planned columns, and Table::append_cells() finds their values by their numbers.
void Joins::replace_view(ObjectId old, const record::Stream& next) {
    for (JoinPlan& join : plan_.joins) {
        if (join.source.stream == nullptr || join.source.stream->id != old) continue;
        auto planned = std::make_shared<record::Stream>(*join.source.stream);
        planned->id = next.id;
        for (record::Column& column : planned->schema.columns) {
            const int now = next.schema.column(column.name);
            column.number = now < 0 ? 0 : next.schema.columns[static_cast<std::size_t>(now)].number;
        }
        join.source.stream = std::move(planned);
    }
}

// replace_view() goes by the names.
void Joins::rename_columns(const record::Stream& view) {
    for (JoinPlan& join : plan_.joins) {
        if (join.source.stream == nullptr || join.source.stream->id != view.id) continue;
        auto planned = std::make_shared<record::Stream>(*join.source.stream);
        for (record::Column& column : planned->schema.columns)
            if (const int now = column.number == 0 ? -1 : view.schema.numbered(column.number); now >= 0)
                column.name = view.schema.columns[static_cast<std::size_t>(now)].name;
        join.source.stream = std::move(planned);
    }
}

Status Joins::order_tables(stream::StateDrafts& drafts) {
    for (const Stage& stage : stages_)
        if (stage.plan->is_asof) TRY(stage.table->order_keys(drafts));
    return {};
}

void Joins::keep_unmatched_in(UnmatchedEvents& kept, const record::FingerprintKey& secret) {
    kept_ = &kept;
    secret_ = secret;
}

std::uint64_t Joins::hash_of_key(const Stage& stage) const {
    // The time of a key belongs to its last column, which ASOF does not compare for equality.
    const std::string key = stage.equal_parts() == 0 ? "" : stage.plan->is_asof ? key_.bytes : whole_key(key_);
    return record::fingerprint(secret_, concat(&stage - stages_.data(), ":", key)).hi;
}

Status Joins::note_partner(ObjectId table, std::span<const store::Value> key) {
    if (kept_ == nullptr || !kept_->has_waiting_events()) return {};
    for (const Stage& stage : stages_) {
        if (stage.plan->wait_ms == 0 || stage.plan->source.stream->id != table) continue;
        bool has_key = key.size() >= stage.equal_parts();
        for (std::size_t part = 0; part < stage.equal_parts() && has_key; ++part)
            has_key = stage.table->add_to_key(key_, part, key[part]);
        if (has_key) TRY(kept_->note_partner(hash_of_key(stage)));
    }
    return {};
}

Status Joins::keep_unmatched(ObjectId stream, const stream::PartitionRows& arrived, std::size_t from) {
    const std::int64_t append_ms = arrived.append_time_ms;
    for (auto& [event, missing] : missing_) {
        for (MissingPartner& one : missing)
            if (one.until_ms != 0) one.until_ms += append_ms;
        for (const auto& [path, one] : unseen_)
            missing.push_back(one);
        const std::int64_t time_ms = arrived.columns->event_time_ms[arrived.rows[from + event]];
        TRY(kept_->keep({stream, arrived.entry, arrived.partition,
                         arrived.base_offset + static_cast<std::int64_t>(from + event), append_ms,
                         record::is_stamped(time_ms) ? append_ms : time_ms, std::move(missing)}));
    }
    missing_.clear();
    return {};
}

// What is too much for one event is too much for any run of events around it, so steps do not show in the result.
Result<std::size_t> Joins::join(const record::ColumnBatch& batch, std::span<const std::uint32_t> events) {
    events_a_step_ = std::min(2 * events_a_step_ + 64, joined_events_max);
    for (;;) {
        const std::size_t count = std::min(events_a_step_, events.size());
        Status joined = join_all(batch, events.first(count));
        if (joined) return count;
        if (joined.error().code != Errc::overloaded) return std::move(joined).error();
        if (count == 1) return Error{Errc::too_large, "json_each makes more than 100000 rows or 32 MiB of this event"};
        events_a_step_ = count / 2;
    }
}

std::uint64_t Joins::unmatched() const {
    return static_cast<std::uint64_t>(std::ranges::count(is_unmatched_, 1));
}

Status Joins::check_size(std::size_t count) const {
    if (count <= 1 || (count <= rows_max && batch_.bytes.size() <= bytes_max)) return {};
    return Error{Errc::overloaded, "too much at once"};
}

void Joins::add_text(std::size_t column, std::string_view text) {
    if (!plan_.used[column]) return;
    batch_.columns[column].present.push_back(text.data() != nullptr ? 1 : 0);
    batch_.columns[column].slice.push_back(
        {static_cast<std::uint32_t>(batch_.bytes.size()), static_cast<std::uint32_t>(text.size())});
    batch_.bytes += text;
}

Status Joins::join_all(const record::ColumnBatch& batch, std::span<const std::uint32_t> events) {
    batch_.reset(plan_.schema);
    batch_.rows = events.size();
    for (const std::uint32_t event : events)
        batch_.event_time_ms.push_back(batch.event_time_ms[event]);
    for (std::size_t c = 0; c < plan_.own_columns; ++c) {
        if (!plan_.used[c]) continue;
        const record::ColumnData& from = batch.columns[c];
        const bool is_sliced = record::is_sliced(plan_.schema.columns[c].type);
        for (const std::uint32_t event : events) {
            if (is_sliced) {
                add_text(c, from.present[event] != 0 ? batch.text(c, event) : std::string_view());
                TRY(check_size(events.size()));
                continue;
            }
            batch_.columns[c].present.push_back(from.present[event]);
            batch_.columns[c].number.push_back(from.number[event]);
        }
    }
    rows_.resize(events.size());
    std::iota(rows_.begin(), rows_.end(), 0);
    event_of_ = rows_;
    is_dropped_.assign(events.size(), 0);
    is_unmatched_.assign(events.size(), 0);
    omitted_.clear();
    missing_.clear();
    path_of_.assign(events.size(), 0);
    is_done_.assign(events.size(), retried_.empty() ? 0 : 1);
    unseen_.clear();
    for (const MissingPartner& one : retried_)
        unseen_.emplace(one.path, one);
    note_retried_rows();
    for (Stage& stage : stages_) {
        TRY(stage.probes.evaluate(batch_, rows_));
        std::vector<std::uint32_t> failed;
        for (const store::Evaluated::Failure& failure : stage.probes.failures())
            if (is_dropped_[failure.row] == 0) failed.push_back(static_cast<std::uint32_t>(failure.row));
        TRY(stage.own.evaluate(batch_, failed));
        std::size_t next = 0;
        for (const store::Evaluated::Failure& failure : stage.probes.failures())
            if (is_dropped_[failure.row] == 0 && stage.is_wanted(next++) && is_done_[failure.row] == 0)
                omitted_[event_of_[failure.row]] = failure.why;
        TRY(stage.plan->kind == sql::Join::Kind::each ? expand(stage) : look_up(stage));
    }
    if (!retried_.empty()) end_retry();
    return {};
}

// The elements of such a row are tried too.
void Joins::note_retried_rows() {
    for (std::size_t row = 0; !unseen_.empty() && row < batch_.rows; ++row)
        if (unseen_.erase(path_of_[row]) > 0) is_done_[row] = 0;
}

// An element stays unseen if an earlier join has lost its partner since the last try. It is kept as it was.
void Joins::end_retry() {
    std::erase_if(rows_, [this](std::uint32_t row) { return is_done_[row] != 0; });
    event_of_.resize(rows_.size());
    if (!unseen_.empty()) missing_.try_emplace(0);
}

Status Joins::look_up(Stage& stage) {
    const JoinPlan& planned = *stage.plan;
    record::ColumnData& partner = batch_.columns[planned.source.partner_column()];
    std::vector<std::uint32_t> missing;
    for (std::size_t row = 0; row < batch_.rows; ++row) {
        bool has_key = is_dropped_[row] == 0;
        const std::size_t equal_parts = stage.equal_parts();
        for (std::size_t part = 0; part < equal_parts && has_key; ++part)
            has_key = stage.table->add_to_key(key_, part, stage.probes.at(row, part));
        std::string_view cells;
        if (has_key) {
            cells = TRY(planned.is_asof ? stage.table->find_up_to(key_, stage.probes.at(row, equal_parts),
                                                                  planned.is_strict, stage.overlay)
                                        : stage.table->find(key_, false, stage.overlay));
        }
        TRY(stage.table->append_cells(cells, planned.source.stream->schema, batch_, planned.source.first, plan_.used));
        if (has_key && cells.empty() && planned.needs_partner && is_done_[row] == 0)
            missing.push_back(static_cast<std::uint32_t>(row));
        partner.present.push_back(cells.empty() ? 0 : 1);
        partner.number.push_back(1);
        TRY(check_size(batch_.rows));
    }
    TRY(note_missing_partners(stage, missing));
    if (!stage.rest.empty()) TRY(stage.rest.evaluate(batch_, rows_));
    for (const store::Evaluated::Failure& failure : stage.rest.failures())
        if (partner.present[failure.row] != 0 && is_done_[failure.row] == 0)
            omitted_[event_of_[failure.row]] = failure.why;
    for (std::size_t row = 0; row < batch_.rows; ++row) {
        if (partner.present[row] != 0 && (stage.rest.empty() || stage.rest.at(row, 0).integer != 0)) continue;
        for (std::size_t c = planned.source.first; c <= planned.source.partner_column(); ++c)
            if (plan_.used[c]) batch_.columns[c].present[row] = 0;
        is_unmatched_[event_of_[row]] = 1;
        if (planned.kind == sql::Join::Kind::inner) is_dropped_[row] = 1;
    }
    return {};
}

Status Joins::note_missing_partners(Stage& stage, std::span<const std::uint32_t> rows) {
    TRY(stage.own.evaluate(batch_, rows));
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!stage.is_wanted(i)) continue;
        if (kept_ == nullptr) {
            omitted_.emplace(event_of_[rows[i]], record::Omission::no_partner);
            continue;
        }
        const std::int64_t wait_ms = stage.plan->wait_ms;
        for (std::size_t part = 0; wait_ms > 0 && part < stage.equal_parts(); ++part)
            stage.table->add_to_key(key_, part, stage.probes.at(rows[i], part));
        missing_[event_of_[rows[i]]].push_back({path_of_[rows[i]], wait_ms > 0 ? hash_of_key(stage) : 0, wait_ms});
    }
    return {};
}

Status Joins::add_element(const JoinPlan& each, std::string_view key, std::string_view value) {
    add_text(each.source.first, key);
    add_text(each.source.first + 1, value == "null" ? std::string_view() : value);
    add_text(each.source.first + 2, json_type_name(value));
    return check_size(expanded_.size());
}

Status Joins::expand(Stage& stage) {
    expanded_.clear();
    for (std::uint32_t row = 0; row < batch_.rows; ++row) {
        const store::Value argument = stage.probes.at(row, 0);
        if (is_dropped_[row] != 0 || argument.type != store::ValueType::text) continue;
        json_ = argument.text;  // it may point into the batch, which grows
        TRY(for_each_element(json_, [&](std::string_view key, std::string_view value) {
            expanded_.push_back(row);
            return add_element(*stage.plan, key, value);
        }));
    }
    repeat_rows(stage.plan->source.first);
    return {};
}

// Gives the first `columns` a row for each of expanded_.
void Joins::repeat_rows(std::size_t columns) {
    for (std::size_t c = 0; c < columns; ++c) {
        gather(batch_.columns[c].present, expanded_);
        gather(batch_.columns[c].number, expanded_);
        gather(batch_.columns[c].slice, expanded_);
    }
    gather(batch_.event_time_ms, expanded_);
    gather(event_of_, expanded_);
    gather(is_done_, expanded_);
    gather(path_of_, expanded_);
    for (std::size_t row = 0, element = 0; row < expanded_.size(); ++row) {
        element = row > 0 && expanded_[row] == expanded_[row - 1] ? element + 1 : 1;
        path_of_[row] = path_of_[row] * path_factor + element;
    }
    batch_.rows = expanded_.size();
    note_retried_rows();
    is_dropped_.assign(batch_.rows, 0);
    rows_.resize(batch_.rows);
    std::iota(rows_.begin(), rows_.end(), 0);
}

}  // namespace weir::apply
