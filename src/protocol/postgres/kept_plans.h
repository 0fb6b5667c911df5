// What sessions need to run prepared statements from plans (statement/row_plan.h).
#pragma once

#include "os/snapshot.h"
#include "postgres/budget.h"
#include "statement/row_plan.h"

#include <array>
#include <atomic>
#include <memory>
#include <string>

namespace weir::postgres {

// The plan of one prepared statement, and what it holds for.
struct KeptPlan {
    std::weak_ptr<const void> catalog;         // SharedPlanning::catalog()
    std::string settings;                      // Variables::key_of_plans()
    std::shared_ptr<statement::RowPlan> plan;  // null: the statement has none
    bool has_run = false;                      // of an unnamed statement, which gets a plan only if it runs again
};

// What all sessions of a port share. Thread-safe.
class SharedPlanning {
    struct Slot {
        std::atomic<bool> is_taken{false};
        statement::RowTools tools;
    };
    struct GiveBack {
        void operator()(Slot* slot) const { slot->is_taken.store(false, std::memory_order_release); }
    };

  public:
    // Both outlive it.
    SharedPlanning(const statement::Context& context, os::Disk& disk) : context_(context), disk_(disk) {}

    // Returns the same pointer for as long as plans hold, whatever else changes in the catalog.
    std::shared_ptr<const void> catalog();
    std::unique_ptr<Slot, GiveBack> borrow_tools();  // null: all are in use

    Budget memory{32 << 20};  // without room here, a statement gets no plan

  private:
    struct Known {
        std::shared_ptr<const catalog::CatalogSnapshot> snapshot;
        std::shared_ptr<const void> token;
    };

    const statement::Context& context_;
    os::Disk& disk_;
    os::Snapshot<Known> known_{std::make_shared<const Known>()};
    std::array<Slot, 8> slots_;
};

}  // namespace weir::postgres
