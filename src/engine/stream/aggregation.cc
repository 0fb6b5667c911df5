#include "stream/aggregation.h"

#include "base/check.h"
#include "base/semantics_rules.h"
#include "os/thread.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/compiled_plan.h"
#include "stream/detail/distinct.h"
#include "stream/detail/emission.h"
#include "stream/detail/group_cache.h"
#include "stream/detail/key_plan.h"
#include "stream/detail/picked_rows.h"
#include "stream/detail/row_expressions.h"
#include "stream/detail/view_meta.h"
#include "stream/detail/watermarks.h"
#include "stream/row_key.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>

namespace weir::stream {

namespace {

using detail::Emission;
using detail::GroupCache;
using detail::GroupLayout;
using detail::no_group;
using detail::no_word;
using detail::Window;

GroupCache::Options groups_options(const AggregationPlan& plan, const GroupLayout& layout, const std::string& prefix) {
    GroupCache::Options options;
    options.prefix = prefix;
    options.words = layout.words;
    options.texts = layout.texts;
    options.cache_bytes = layout.id_word == no_word ? plan.cache_bytes : plan.cache_bytes / 2;
    options.shared_cache = plan.shared_cache;
    options.tells_loaded = plan.emit_every_ms > 0;
    options.is_sound = [&layout](const std::uint64_t* words, const std::string* texts) {
        const detail::GroupState state{{}, words, texts};
        return is_sound(layout.aggregates, state.first()) &&
               (!layout.has_second || is_sound(layout.aggregates, state.second(layout)));
    };
    return options;
}

class Aggregation final : public Operator {
  public:
    Aggregation(AggregationPlan plan, StateReader& state, std::string prefix, detail::CompiledPlan compiled)
        : plan_(std::move(plan)),
          prefix_(std::move(prefix)),
          keys_(std::move(compiled.keys)),
          layout_(detail::plan_layout(plan_, std::move(compiled.aggregates))),
          picked_(plan_.windows, plan_.lateness_ms, std::move(compiled.where),
                  {layout_.aggregates.has_positions, layout_.has_second}),
          expression_(std::move(compiled.values)),
          groups_(groups_options(plan_, layout_, prefix_), state, state_bytes_),
          emission_(plan_, layout_, keys_, groups_, std::move(compiled.row_writer)),
          watermarks_(plan_.partitions, plan_.delay_ms) {
        if (layout_.id_word != no_word) sets_.emplace(plan_, layout_, prefix_, state, state_bytes_);
    }

    Status process(const PartitionRows& rows, std::vector<LateRow>& late) override {
        CHECK(rows.partition >= 0 && rows.partition < plan_.partitions);
        (void)on_append_time(rows.append_time_ms);
        if (rows.rows.empty()) return {};
        const std::size_t late_before = late.size();
        PartitionWatermark watermark = watermarks_.at(rows.partition);
        ViewCounts counts = meta_.counts;

        TRY(picked_.pick(rows, watermarks_, watermark, counts, late));
        Status grouped = group(*rows.columns);
        const detail::GroupedRows batch = picked_.grouped(rows, row_groups_, accumulators_, evaluated_);
        if (grouped && sets_) grouped = sets_->find(batch, groups_.table());
        if (!grouped) {
            late.resize(late_before);
            groups_.forget_created();
            if (sets_) sets_->values().forget_created();
            return grouped;
        }
        // From here on nothing fails.
        keep_created();
        if (picked_.size() > 0) update(batch);
        watermarks_.at(rows.partition) = watermark;
        meta_.counts = counts;
        meta_dirty_ = true;
        on_watermark();
        groups_.evict(picked_.size());
        if (sets_) sets_->values().evict(picked_.size());
        return {};
    }

    bool has_taken_all(std::int64_t window_start_ms) const override {
        for (PartitionNo p = 0; p < plan_.partitions; ++p)
            if (picked_.closes_at(window_start_ms) <= watermarks_.of(p)) return false;
        return true;
    }

    Status recount(const PartitionRows& rows, const IsErased& is_wanted) override {
        TRY(picked_.pick_again(rows));
        if (expression_ != nullptr && picked_.size() > 0)
            TRY(picked_.evaluate(*expression_, *rows.columns, evaluated_));
        picked_.keep_if([&](std::size_t i) {
            writer_.begin(picked_.starts_ms[i]);
            for (const detail::PlannedInput& part : keys_.parts())
                write_part(writer_, part, *rows.columns, picked_.rows[i], &evaluated_, i);
            if (keys_.members().empty()) return is_wanted(writer_.key());
            const std::string window = row_key_from(picked_.starts_ms[i]);
            return std::ranges::any_of(key_spellings(writer_.key().substr(detail::window_bytes), keys_.members()),
                                       [&](const std::string& key) { return is_wanted(window + key); });
        });
        if (picked_.size() == 0) return {};
        TRY(group(*rows.columns, is_wanted));
        const detail::GroupedRows batch = picked_.grouped(rows, row_groups_, accumulators_, evaluated_);
        if (sets_) TRY(sets_->find(batch, groups_.table()));
        keep_created();
        update(batch);
        meta_dirty_ = true;
        groups_.evict(picked_.size());
        if (sets_) sets_->values().evict(picked_.size());
        return {};
    }

    void end_recount() override {
        if (plan_.always_has_row && open_groups() == 0) add_empty_group();
        release_rows();
    }

    Result<std::string> fit() override {
        if (watermarks_.take_arrivals()) {
            meta_dirty_ = true;
            on_watermark();
        }
        std::string had;
        for (std::string too_much = excess(); !too_much.empty(); too_much = excess()) {
            if (plan_.windows.is_all_time())
                return make_error(Errc::too_large, "it has more than ", too_much, ": use WHERE, or a window");
            if (groups_.windows().size() < 2) {
                return make_error(Errc::too_large, "its newest window alone has more than ", too_much,
                                  ": reduce the groups with WHERE, or use smaller windows");
            }
            if (had.empty()) had = too_much;
            close_before(std::next(groups_.windows().begin())->first);
        }
        return had;
    }

    LimitUse limit_use() const override {
        const bool stops = plan_.windows.is_all_time();
        return nearest_limit({{open_groups(), plan_.groups_max, stops ? "groups" : "open groups", stops},
                              {distinct_values(), plan_.distinct_max, "distinct values", stops},
                              {state_bytes_, plan_.state_bytes_max, nullptr, stops},
                              {stops ? 0 : groups_.windows().size(), plan_.windows_max, "open windows", stops}});
    }

    void remove_before(std::int64_t start_ms) override {
        std::uint64_t groups = 0;
        for (const auto& [window_start_ms, window] : groups_.windows()) {
            if (window_start_ms >= start_ms) break;
            if (groups > 0 && groups + window.groups > removed_groups_max) start_ms = window_start_ms;
            groups += window.groups;
        }
        close_before(start_ms);
        if (meta_.rows_from_ms >= start_ms) return;
        removed_before_ms_ = start_ms;
        meta_.rows_from_ms = meta_.rows_to_ms < start_ms ? INT64_MAX : start_ms;
        meta_dirty_ = true;
    }
    std::int64_t removed_before_ms() const override { return removed_before_ms_; }
    std::int64_t rows_from_ms() const override { return meta_.rows_from_ms; }

    void adopt_windows(std::int64_t from_ms, std::int64_t before_ms) override {
        close_before(before_ms);
        removed_before_ms_ = INT64_MIN;
        if (plan_.keep_ms < 0 || from_ms == INT64_MAX) return;
        meta_.rows_from_ms = std::min(meta_.rows_from_ms, from_ms);
        meta_.rows_to_ms = std::max(meta_.rows_to_ms, before_ms - 1);
        meta_dirty_ = true;
    }

    void raise_watermark(PartitionNo partition, std::int64_t watermark_ms) override {
        if (!watermarks_.raise(partition, watermark_ms)) return;
        meta_dirty_ = true;
        on_watermark();
    }

    void set_delay(std::int64_t delay_ms) override {
        watermarks_.set_delay(delay_ms);
        meta_dirty_ = true;
        on_watermark();
    }

    bool on_append_time(std::int64_t append_ms) override {
        const std::int64_t before_ms = emission_.state().boundary_ms;
        const bool is_due = emission_.on_append_time(append_ms);
        meta_dirty_ = meta_dirty_ || emission_.state().boundary_ms != before_ms;
        return is_due;
    }
    std::int64_t rows_due_at_ms() const override { return emission_.due_at_ms(); }
    void release_rows() override {
        if (plan_.always_has_row && meta_.groups_created == 0) add_empty_group();
        emission_.release_all();
        meta_dirty_ = true;
    }

    Status take_dirty_rows(const OnRow& on_row, const OnGone& on_gone) override {
        if (!emission_.has_rows()) return {};
        TRY(emission_.take(on_row, on_gone));
        meta_dirty_ = meta_dirty_ || has_epochs();
        return {};
    }
    bool has_dirty_rows() const override { return emission_.has_rows(); }
    Status take_changed_windows(
        const std::function<Status(std::int64_t start_ms, std::uint64_t groups)>& on_window) override {
        if (plan_.windows.is_all_time()) changed_windows_.clear();
        while (!changed_windows_.empty()) {
            const auto window = groups_.windows().find(*changed_windows_.begin());
            const std::uint64_t groups = window == groups_.windows().end() ? 0 : window->second.groups;
            TRY(on_window(*changed_windows_.begin(), groups));
            changed_windows_.erase(changed_windows_.begin());
        }
        return {};
    }
    void discard_dirty_rows() override {
        changed_windows_.clear();
        if (!emission_.has_rows()) return;
        emission_.forget_due();
        meta_dirty_ = meta_dirty_ || has_epochs();
    }

    Status collect_checkpoint(StateChanges& changes) override {
        TRY(groups_.collect(changes));
        if (sets_) TRY(sets_->values().collect(changes));
        if (!meta_dirty_ && !meta_in_flight_) return {};
        meta_.epochs = emission_.state();
        meta_.closed_before_ms = picked_.closed_before_ms;
        TRY(changes.add({prefix_ + detail::view_meta_letter, encode_meta(shape(), meta_, watermarks_, has_epochs())}));
        meta_dirty_ = false;
        meta_in_flight_ = true;
        return {};
    }

    void checkpoint_done() override {
        groups_.checkpoint_done();
        if (sets_) sets_->values().checkpoint_done();
        meta_in_flight_ = false;
    }

    Status spill(StateDrafts& drafts) override {
        std::vector<std::uint32_t> moved;
        TRY(groups_.spill(drafts, moved));
        emission_.renumber(moved);
        return sets_ ? sets_->values().spill(drafts, moved) : Status();
    }

    Status list_keys(const OnKey& on_key) override {
        std::vector<store::Value> row;
        for (const auto& [start_ms, window] : groups_.windows()) {
            TRY(groups_.for_each(window, [&](std::string_view key, const std::uint64_t*, std::uint64_t) {
                row.clear();
                keys_.read(key, row);
                return on_key(key, row);
            }));
        }
        return {};
    }

    Status erase(const IsErased& is_erased, StateDrafts& drafts) override {
        for (auto& [start_ms, window] : groups_.windows()) {
            std::set<std::string, std::less<>> ids;  // as they stand in the keys of distinct values
            const auto is_erased_group = [&](std::string_view key, const std::uint64_t* words) {
                if (!is_erased(key)) return false;
                if (sets_) ids.emplace(bytes_of(beu64(words[layout_.id_word])));
                return true;
            };
            if (!TRY(groups_.erase(window, is_erased_group, drafts))) continue;
            changed_windows_.insert(start_ms);
            if (!sets_ || !sets_->values().windows().contains(start_ms)) continue;
            const auto is_erased_value = [&ids](std::string_view key, const std::uint64_t*) {
                return ids.contains(key.substr(detail::window_bytes, sizeof(beu64)));
            };
            TRY(sets_->values().erase(sets_->values().window_at(start_ms), is_erased_value, drafts));
        }
        return {};
    }

    std::uint64_t dirty_bytes() const override {
        return groups_.dirty_bytes() + (sets_ ? sets_->values().dirty_bytes() : 0);
    }
    std::size_t group_bytes() const override { return layout_.words * sizeof(std::uint64_t); }
    ViewCounts counts() const override { return meta_.counts; }
    const std::vector<PartitionWatermark>& partitions() const override { return watermarks_.all(); }
    std::uint64_t open_groups() const override { return groups_.count(); }
    std::uint64_t distinct_values() const override { return sets_ ? sets_->values().count() : 0; }
    std::uint64_t state_bytes() const override { return state_bytes_; }
    std::uint64_t groups_created() const override { return meta_.groups_created; }
    std::int64_t watermark_ms(PartitionNo partition) const override { return watermarks_.of(partition); }
    std::int64_t least_watermark_ms() const override { return watermarks_.least(); }
    std::int64_t next_close_ms() const override {
        const GroupCache::Windows& windows = groups_.windows();
        if (windows.empty()) return INT64_MAX;
        // Their starts order their ends, and when their states go.
        const std::int64_t drops_ms = picked_.closes_at(windows.begin()->first);
        const auto not_final = windows.lower_bound(plan_.windows.first_start_ms(watermarks_.least()));
        if (not_final == windows.end()) return drops_ms;
        return std::min(drops_ms, plan_.windows.end_ms(not_final->first));
    }
    Result<std::int64_t> next_result_ms() override {
        if (plan_.emit != Emit::final_rows || groups_.windows().empty()) return INT64_MAX;
        const auto not_final = groups_.windows().lower_bound(plan_.windows.first_start_ms(watermarks_.least()));
        return not_final == groups_.windows().end() ? INT64_MAX : plan_.windows.end_ms(not_final->first);
    }

    Status load(StateReader& state) {
        const std::optional<std::string> meta = TRY(state.get(prefix_ + detail::view_meta_letter));
        if (!meta) return {};
        TRY(decode_meta(*meta, shape(), has_epochs(), meta_, watermarks_));
        picked_.closed_before_ms = meta_.closed_before_ms;
        TRY(groups_.load());
        if (sets_) TRY(sets_->values().load());
        emission_.restore(meta_.epochs, watermarks_.least());
        return {};
    }

  private:
    bool has_epochs() const { return emission_.mode() == Emission::Mode::every; }
    std::string shape() const { return detail::state_shape(plan_, layout_, keys_.parts().size()); }

    // ---- A batch

    // Finds or makes the group of each picked row. New ones do not count yet. A group that is counted again gets the
    // key for which `had_key` holds.
    Status group(const record::ColumnBatch& batch, const IsErased& had_key = {}) {
        row_groups_.resize(picked_.size());
        accumulators_.resize(picked_.size());
        if (picked_.size() == 0) return {};
        if (expression_ != nullptr) TRY(picked_.evaluate(*expression_, batch, evaluated_));

        detail::GroupTable& table = groups_.table();
        std::uint32_t last = no_group;
        Window* window = nullptr;
        os::Pauses pauses(256);
        for (std::size_t i = 0; i < picked_.size(); ++i) {
            pauses.step();
            const bool is_same_window = i > 0 && picked_.starts_ms[i] == picked_.starts_ms[i - 1];
            if (!is_same_window) window = nullptr;
            if (i > 0 && picked_.rows[i] == picked_.rows[i - 1]) {
                writer_.set_window(picked_.starts_ms[i]);
            } else {
                if (is_same_window)
                    writer_.begin_same_window();
                else
                    writer_.begin(picked_.starts_ms[i]);
                for (const detail::PlannedInput& part : keys_.parts())
                    write_part(writer_, part, batch, picked_.rows[i], &evaluated_, i);
            }
            const std::string_view key = writer_.key();
            // Neighbours often share their group; comparing is cheaper than hashing.
            if (last == no_group || table.group(last).key() != key) {
                const std::uint64_t hash = detail::hash_key(key);
                last = table.find(hash, key);
                if (last == no_group) {
                    if (window == nullptr) window = &groups_.window_at(picked_.starts_ms[i]);
                    last = TRY(keys_.members().empty() ? load_or_create(hash, key, *window)
                                                       : group_in_any_spelling(key, *window, had_key));
                }
            }
            row_groups_[i] = last;
            accumulators_[i] = table.words(last);
        }
        if (layout_.has_second) {
            for (std::size_t i = 0; i < picked_.size(); ++i)
                accumulators_[i] += picked_.second[i] != 0 ? layout_.aggregates.words : 0;
        }
        return {};
    }

    Result<std::uint32_t> group_in_any_spelling(std::string_view own, Window& window, const IsErased& had_key) {
        const std::string start(own.substr(0, detail::window_bytes));
        const auto has_group = [&](const std::string& parts) {
            return had_key ? Result<bool>(had_key(start + parts)) : groups_.has(start + parts, window);
        };
        const std::string key =
            start + TRY(known_spelling(std::string(own.substr(start.size())), keys_.members(), has_group));
        const std::uint64_t hash = detail::hash_key(key);
        const std::uint32_t index = groups_.table().find(hash, key);
        return index != no_group ? Result<std::uint32_t>(index) : load_or_create(hash, key, window);
    }

    Result<std::uint32_t> load_or_create(std::uint64_t hash, std::string_view key, Window& window) {
        const std::size_t created = groups_.created().size();
        const std::uint32_t index = TRY(groups_.load_or_create(hash, key, window));
        const bool is_new = groups_.created().size() > created;
        if (is_new && layout_.id_word != no_word)
            groups_.table().words(index)[layout_.id_word] = meta_.groups_created + groups_.created().size();
        return index;
    }

    void add_empty_group() {
        const std::int64_t start_ms = plan_.windows.first_start_ms(0);
        writer_.begin(start_ms);
        const auto index = load_or_create(detail::hash_key(writer_.key()), writer_.key(), groups_.window_at(start_ms));
        CHECK(index.has_value());  // there is no stored group that could fail to be read
        row_groups_.assign(1, index.value());
        keep_created();
        groups_.mark_changed(index.value());
        emission_.on_changed(index.value());
    }

    void keep_created() {
        meta_.groups_created += groups_.created().size();
        const Window* last = nullptr;
        for (const std::uint32_t index : groups_.created()) {
            emission_.on_created(index);
            const Window* window = groups_.table().group(index).window;
            if (window == last) continue;
            last = window;
            changed_windows_.insert(window->start_ms);
            if (plan_.keep_ms < 0) continue;
            meta_.rows_from_ms = std::min(meta_.rows_from_ms, window->start_ms);
            meta_.rows_to_ms = std::max(meta_.rows_to_ms, window->start_ms);
        }
        emission_.before_update(row_groups_, groups_.loaded());
        groups_.keep_created();
    }

    void update(const detail::GroupedRows& rows) {
        detail::update_aggregates(layout_.aggregates, rows, groups_.table());
        if (layout_.aggregates.texts > 0) groups_.account_texts();
        if (sets_) sets_->keep(rows, groups_.table());
        if (layout_.has_second) {
            for (std::size_t i = 0; i < row_groups_.size(); ++i) {
                groups_.table().words(row_groups_[i])[layout_.sets_word] |=
                    picked_.second[i] != 0 ? detail::second_has_rows : detail::first_has_rows;
            }
        }
        // Most groups are marked already: one look at their flags is all that they cost.
        const std::uint8_t marked = emission_.marks();
        std::uint32_t last = no_group;
        for (const std::uint32_t index : row_groups_) {
            if (index == last) continue;
            last = index;
            std::uint8_t& flags = groups_.table().group(index).flags;
            if ((flags & marked) == marked) {
                flags |= detail::touched;
                continue;
            }
            groups_.mark_changed(index);
            emission_.on_changed(index);
        }
    }

    void on_watermark() {
        if (groups_.windows().empty()) return;
        const std::int64_t least_ms = watermarks_.least();
        emission_.on_watermark(least_ms);
        while (!groups_.windows().empty() && picked_.closes_at(groups_.windows().begin()->first) <= least_ms)
            drop_window(groups_.windows().begin());
    }

    // What the view has too much of; empty: nothing.
    std::string excess() const {
        if (open_groups() > plan_.groups_max) return concat(plan_.groups_max, " open groups");
        if (distinct_values() > plan_.distinct_max) return concat(plan_.distinct_max, " distinct values");
        if (state_bytes_ > plan_.state_bytes_max) return concat(plan_.state_bytes_max, " bytes of state");
        return groups_.windows().size() > plan_.windows_max ? concat(plan_.windows_max, " open windows") : "";
    }

    // Their rows stay as they are, and what comes for them is late.
    void close_before(std::int64_t start_ms) {
        if (start_ms <= picked_.closed_before_ms) return;
        picked_.closed_before_ms = start_ms;
        meta_dirty_ = true;
        while (!groups_.windows().empty() && groups_.windows().begin()->first < start_ms) {
            emission_.finish(groups_.windows().begin()->second);
            drop_window(groups_.windows().begin());
        }
    }

    void drop_window(GroupCache::Windows::iterator window) {
        if (sets_) {
            GroupCache& values = sets_->values();
            if (const auto it = values.windows().find(window->first); it != values.windows().end())
                values.drop(it, false);
        }
        changed_windows_.insert(window->first);
        const bool keep = emission_.wants(window->second);
        groups_.drop(window, keep);
        if (keep) emission_.on_closing();
    }

    AggregationPlan plan_;
    std::string prefix_;
    detail::KeyPlan keys_;
    GroupLayout layout_;
    detail::PickedRows picked_;
    std::unique_ptr<store::Expression> expression_;  // keys, then arguments

    std::uint64_t state_bytes_ = 0;  // of groups and values, in memory or not
    GroupCache groups_;
    std::optional<detail::DistinctSets> sets_;  // where there is a count(DISTINCT)
    Emission emission_;
    detail::Watermarks watermarks_;
    detail::ViewMeta meta_;                   // emission_ and picked_ have the present epochs and closed_before_ms
    std::set<std::int64_t> changed_windows_;  // starts; not yet taken
    std::int64_t removed_before_ms_ = INT64_MIN;
    bool meta_dirty_ = false;
    bool meta_in_flight_ = false;

    // Of one batch; members so that their memory is kept.
    std::vector<std::uint32_t> row_groups_;
    std::vector<std::uint64_t*> accumulators_;
    store::Evaluated evaluated_;
    detail::KeyWriter writer_;
};

}  // namespace

std::uint64_t SharedCache::grow(std::uint64_t held, std::uint64_t wanted) {
    const std::uint64_t left = bytes < bytes_max ? bytes_max - bytes : 0;
    const std::uint64_t share = bytes_max / std::max<std::uint64_t>(holders, 1);
    const std::uint64_t given = std::max(held, std::min(wanted, std::max(held + left, share)));
    bytes += given - held;
    return given;
}

Status check_constants(const record::Schema& schema, const AggregationPlan& plan) {
    const int semantics = std::max(plan.semantics, since::common_functions);
    const auto check = [semantics](const record::Schema& over, const std::string& sql) {
        return sql.empty() ? Status() : store::check_constants(over, sql, store::Use::again, semantics);
    };
    TRY(check(schema, plan.where_sql));
    for (const GroupTerm& key : plan.keys)
        TRY(check(schema, key.input.sql));
    for (const AggregateTerm& aggregate : plan.aggregates) {
        TRY(check(schema, aggregate.input.sql));
        TRY(check(schema, aggregate.by.sql));
    }
    const record::Schema row = detail::row_schema(schema, plan);
    for (const std::string& sql : plan.computed_sql)
        TRY(store::check_constants(row, sql, store::Use::again, semantics));
    return check(row, plan.having_sql);
}

Result<std::unique_ptr<Operator>> open_aggregation(const record::Schema& schema, AggregationPlan plan,
                                                   StateReader& state, std::string prefix) {
    detail::CompiledPlan compiled = TRY(detail::compile_plan(schema, plan));
    if (plan.session_gap_ms > 0)
        return detail::open_sessions(std::move(plan), std::move(compiled), state, std::move(prefix));
    auto view = std::make_unique<Aggregation>(std::move(plan), state, std::move(prefix), std::move(compiled));
    TRY(view->load(state));
    return std::unique_ptr<Operator>(std::move(view));
}

}  // namespace weir::stream
