#include "record/overflows.h"

#include <utility>

namespace weir::record {
namespace {

thread_local std::uint64_t* overflows_of_thread = nullptr;

}  // namespace

OverflowScope::OverflowScope(std::uint64_t* count) : outer_(std::exchange(overflows_of_thread, count)) {}

OverflowScope::~OverflowScope() {
    overflows_of_thread = outer_;
}

void count_overflow() {
    if (overflows_of_thread != nullptr) ++*overflows_of_thread;
}

}  // namespace weir::record
