// The Iceberg tables that were loaded in the last second. Engines load a table several times for one query, and each
// load starts a process. Thread-safe; if two threads add at the same moment, one entry may be lost.
#pragma once

#include "base/limits.h"
#include "connection/connection.h"
#include "os/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

class RecentTables {
  public:
    static constexpr std::int64_t kept_us = 1'000'000;
    static constexpr std::size_t bytes_max = 8 * limits::mib;

    struct Key {
        connection::Connection connection;
        std::string target;
        std::int64_t written = 0;  // by the sink, so that a reader never gets fewer rows than sys.sinks has shown
        bool operator==(const Key&) const = default;
    };
    struct Table {
        Key key;
        std::int64_t read_us = 0;  // when the read began; monotonic
        std::string text;
    };

    std::shared_ptr<const Table> find(const Key& key, std::int64_t now_us) const {  // null: there is none
        const auto tables = tables_.get();
        for (const auto& table : *tables)
            if (now_us - table->read_us < kept_us && table->key == key) return table;
        return nullptr;
    }

    void add(Table table) {
        std::size_t bytes = table.text.size();
        if (bytes > bytes_max) return;
        Tables kept{std::make_shared<const Table>(std::move(table))};
        const auto tables = tables_.get();
        for (const auto& other : *tables) {
            bytes += other->text.size();
            if (bytes <= bytes_max && kept.front()->read_us - other->read_us < kept_us) kept.push_back(other);
        }
        tables_.set(std::make_shared<const Tables>(std::move(kept)));
    }

  private:
    using Tables = std::vector<std::shared_ptr<const Table>>;  // the newest first
    os::Snapshot<Tables> tables_{std::make_shared<const Tables>()};
};

}  // namespace weir::connect
