// What there is, as the entries so far have it: streams, views, and what has a name and no other half. Immutable once
// handed out; it shares with the one before it whatever did not change, so that telling it costs about the same however
// much there is.
#pragma once

#include "base/format.h"
#include "base/format_rules.h"
#include "base/ids.h"
#include "base/name_map.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "definitions/flow_state.h"
#include "definitions/flow_type.h"
#include "log/objects.h"
#include "record/stream.h"

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// A column of a view that has NULL for some groups, because their values are above a limit.
struct OversizedColumn {
    std::string name;  // empty: such values also decide which rows the view has
    std::int64_t since_ms = 0;
    bool is_text = false;  // a single text was too long, and not a group
    bool operator==(const OversizedColumn&) const = default;
};

// A flow. A derived stream or a table is also a stream, with the same name and id.
struct ViewDefinition {
    ObjectId id;
    std::string name;
    ObjectId stream;
    std::string statement;
    FlowState state;
    // What CREATE OR REPLACE is building to take its place. Null id: nothing.
    ObjectId replacement = {};
    std::string replacement_statement = {};
    std::string replacement_failure = {};  // why the last one stopped; forgotten at a restart
    FlowKind kind = FlowKind::view;
    std::vector<ObjectId> sources = {};  // the streams, tables and views that it reads or joins
    record::StreamPtr as_table = {};     // of a view: what other flows know of it
    // Of a view: when its rows were first computed, and the start of the first window that KEEP HISTORY has not kept.
    std::int64_t created_at_ms = 0;
    std::int64_t kept_before_ms = INT64_MIN;
    std::vector<OversizedColumn> oversized = {};
    FlowType type = FlowType::aggregation;
    bool has_row_per_group = false;  // see ViewPlan
    // Why some of its values may be wrong. See catalog/wrong_results.h.
    std::vector<std::string> wrong_results = {};
    bool has_purged_results = false;  // it counts events that DELETE ... KEEP RESULTS has removed

    FlowTraits traits() const { return traits_of(type); }
};
using ViewPtr = std::shared_ptr<const ViewDefinition>;

// Takes the sources of each flow, and returns the flows so that each comes after those that it reads. Ids do not give
// that order, because a replacement is younger than its readers.
std::vector<ObjectId> sources_first(const std::map<ObjectId, const std::vector<ObjectId>*>& sources);

// already_exists, for a name that is taken by one that may differ from it in case.
Error name_taken(log::ObjectKind kind, const std::string& by, std::string_view wanted);

// conflict, for events that are sent to a derived stream.
inline Error takes_no_events(const record::Stream& derived) {
    return {Errc::conflict, derived.name + " is defined by a SELECT; send events to the stream that it reads"};
}

struct Definitions {
    struct Loose {  // a catalog entry whose other half is not there (yet, or any more)
        ObjectId id;
        log::ObjectKind kind = log::ObjectKind::stream;
        std::string name;
        std::string statement;
        bool dropping = false;
    };
    LogIndex index;
    Format format = format_oldest;  // in force
    NameMap<record::StreamPtr> streams;
    NameMap<ViewPtr> views;    // all flows
    std::vector<Loose> loose;  // those of statements under way: few
    std::shared_ptr<const ObjectMap> objects = std::make_shared<const ObjectMap>();  // never null

    // `name` in the letter case of the stream or view that has it; unchanged if none has.
    std::string declared_name(std::string_view name) const {
        if (const auto* found = streams.find(name)) return found->name;
        const auto* found = views.find(name);
        return found != nullptr ? found->name : std::string(name);
    }
    // Of exactly this name; null: none.
    record::StreamPtr stream(std::string_view name) const {
        const auto* found = streams.find(name);
        return found != nullptr && found->name == name ? found->value : nullptr;
    }
    // A view or a table: what has rows.
    ViewPtr view(std::string_view name) const {
        ViewPtr found = flow(name);
        return found != nullptr && found->kind != FlowKind::stream ? found : nullptr;
    }
    // What a flow can read under this name; null: nothing. A row view's text may have it in another letter case.
    record::StreamPtr source(std::string_view name) const {
        const std::string declared = format >= since::sources_ignore_case ? declared_name(name) : std::string(name);
        if (record::StreamPtr found = stream(declared)) return found;
        const ViewPtr found = flow(declared);
        return found != nullptr ? found->as_table : nullptr;
    }
    // Returns the stream of this name, or the one that the view of this name comes from. A refreshed view that reads no
    // stream has its own id as `stream`. For such a view, and for an empty name, the result has a null id.
    record::StreamPtr root_stream(std::string_view name) const;
    std::vector<ViewPtr> flows_in_order() const;  // as sources_first()
    ViewPtr flow(std::string_view name) const {
        const auto* found = views.find(name);
        return found != nullptr && found->name == name ? found->value : nullptr;
    }
};

}  // namespace weir::apply
