#include "connect/source_faults.h"

#include "connect/detail/model.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {
namespace {

// A PostgreSQL source with the mirror t, which has been copied.
struct OneMirror {
    OneMirror() {
        auto stream = std::make_shared<record::Stream>();
        stream->id = {ShardId(0), LogIndex(7)};
        stream->name = "t";
        stream->primary_key = {0};
        present.streams.put("t", stream);
        source.said.is_source = true;
        source.said.name = source.id = source.slot = "s";
        source.said.relation = table.relation = "t";
        source.relation_id = table.relation_id = stream->id.packed();
        source.epoch = progress.epoch = table.epoch = "e";
        progress.slot.lsn = 1;
        table.state = MirrorState::running;
        table.is_filled = true;
    }
    // Stores what has changed at this time, as the runner does, and returns the mirror's health and its time.
    std::string at(std::int64_t now_ms) {
        const auto put = [&](const char* kind, const std::string& name, const std::string& text) {
            if (find_object(objects, kind, name).text == text) return;
            objects.put({{kind, name},
                         std::make_shared<const apply::CatalogObject>(
                             apply::CatalogObject{Revised{1, "s", text}.body(), 0, now_ms})});
        };
        const auto save = [&](const std::string& part, const std::string& text) {
            put(state_kind, state_name("s", part),
                with_fault_time(part, text, find_state(objects, "s", part).text, now_ms));
        };
        put(definition_kind, "s", encode_definition(source));
        save(progress_part, encode_progress(progress));
        save(table_part(0), encode_source_table(table));
        present.objects = std::make_shared<const apply::ObjectMap>(objects);
        faults = finder.find(present, 100, log).faults;
        std::ranges::stable_sort(faults, catalog::is_worse);
        return faults.empty() ? "current" : concat(enum_name(faults.at(0).health), ' ', faults.at(0).since_ms);
    }

    Definition source;
    Progress progress;
    SourceTable table;
    apply::ObjectMap objects;
    catalog::CatalogSnapshot present;
    SourceFaults finder;
    std::vector<catalog::Fault> faults;  // the worst first
    std::uint32_t log = 0;
};

TEST_CASE("source faults: a mirror is behind from a restore until its source has caught up") {
    OneMirror m;
    CHECK(m.at(1000) == "current");
    m.log = 7;
    CHECK(m.at(2000) == "behind 0");
    m.progress.slot.log = 7;
    m.progress.slot.is_restored = true;
    CHECK(m.at(3000) == "behind 0");
    m.progress.slot.is_restored = false;
    CHECK(m.at(4000) == "current");
}

TEST_CASE("source faults: the time is that of the first trouble, until the source runs again") {
    OneMirror m;
    CHECK(m.at(1000) == "current");
    m.progress.state = ConnectorState::retrying;
    CHECK(m.at(2000) == "behind 2000");
    m.progress.error = "another error";
    CHECK(m.at(3000) == "behind 2000");
    m.progress.state = ConnectorState::stopped;
    CHECK(m.at(4000) == "stopped 2000");
    m.progress.state = ConnectorState::running;
    CHECK(m.at(5000) == "current");
    m.table.state = MirrorState::stopped;
    CHECK(m.at(6000) == "stopped 6000");
    m.source.revision++;  // RESUME
    CHECK(m.at(7000) == "behind 6000");
    m.table.state = MirrorState::running;
    CHECK(m.at(8000) == "current");
    m.source.is_paused = true;
    CHECK(m.at(9000) == "behind 9000");
}

TEST_CASE("source faults: a mirror is incomplete during its first copy, and only behind during a later one") {
    OneMirror m;
    m.table.state = MirrorState::copying;
    m.table.is_filled = false;
    CHECK(m.at(1000) == "incomplete 1000");
    m.source.is_paused = true;
    CHECK(m.at(2000) == "incomplete 1000");
    m.source.is_paused = false;
    m.table.is_filled = true;
    m.table.state = MirrorState::running;
    CHECK(m.at(3000) == "current");
    m.table.state = MirrorState::copying;
    CHECK(m.at(4000) == "behind 4000");
}

TEST_CASE("source faults: a migration that has emptied a mirror is the cause, also if the copy began earlier") {
    OneMirror m;
    m.table.state = MirrorState::copying;
    CHECK(m.at(1000) == "behind 1000");
    m.table.is_filled = false;
    m.table.mixed_ms[0] = 2000;
    CHECK(m.at(2000) == "incomplete 2000");
    CHECK(m.faults.at(0).why.starts_with("a migration"));
}

TEST_CASE("source faults: lag counts above the limit, and another relation of the mirror's name has no fault") {
    OneMirror m;
    m.progress.slot.lag_ms = 100;
    CHECK(m.at(1000) == "current");
    m.progress.slot.lag_ms = 101;
    CHECK(m.at(2000) == "behind 1899");
    auto other = std::make_shared<record::Stream>(*m.present.stream("t"));
    other->id = {ShardId(0), LogIndex(8)};
    m.present.streams.put("t", other);
    CHECK(m.at(3000) == "current");
}

}  // namespace
}  // namespace weir::connect
