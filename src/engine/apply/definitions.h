// What there is, as the entries so far have it: streams, views, and what has a name and no other half. Immutable once
// handed out; it shares with the one before it whatever did not change, so that telling it costs about the same however
// much there is.
#pragma once

#include "apply/catalog_kind.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/name_map.h"
#include "base/result.h"
#include "log/entry.h"
#include "record/stream.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

struct ViewDefinition {
    ObjectId id;
    std::string name;
    ObjectId stream;
    std::string statement;
    std::string state;  // "live", "building", "stopped: ..."
    // What CREATE OR REPLACE is building to take its place. Null id: nothing.
    ObjectId replacement = {};
    std::string replacement_statement = {};
    std::string replacement_failure = {};  // why the last one stopped; forgotten at a restart
};
using ViewPtr = std::shared_ptr<const ViewDefinition>;

// already_exists, for a name that is taken by one that may differ from it in case.
Error name_taken(log::ObjectKind kind, const std::string& by, std::string_view wanted);

struct Definitions {
    struct Loose {  // a catalog entry whose other half is not there (yet, or any more)
        ObjectId id;
        log::ObjectKind kind = log::ObjectKind::stream;
        std::string name;
        std::string statement;
        bool dropping = false;
    };
    LogIndex index;
    Format format = Format::v2;  // in force
    NameMap<record::StreamPtr> streams;
    NameMap<ViewPtr> views;
    std::vector<Loose> loose;  // those of statements under way: few
    std::shared_ptr<const ObjectMap> objects = std::make_shared<const ObjectMap>();  // never null

    // Of exactly this name; null: none.
    record::StreamPtr stream(std::string_view name) const {
        const auto* found = streams.find(name);
        return found != nullptr && found->name == name ? found->value : nullptr;
    }
    ViewPtr view(std::string_view name) const {
        const auto* found = views.find(name);
        return found != nullptr && found->name == name ? found->value : nullptr;
    }
};

}  // namespace weir::apply
