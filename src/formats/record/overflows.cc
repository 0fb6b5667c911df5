#include "record/overflows.h"

#include <utility>

namespace weir::record {
namespace {

thread_local Overflows* overflows_of_thread = nullptr;

}  // namespace

OverflowScope::OverflowScope(Overflows* count) : outer_(std::exchange(overflows_of_thread, count)) {}

OverflowScope::~OverflowScope() {
    overflows_of_thread = outer_;
}

void count_overflow() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->decimals;
}

void count_overlong_text() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->texts;
}

void count_unknown_zone() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->zones;
}

}  // namespace weir::record
