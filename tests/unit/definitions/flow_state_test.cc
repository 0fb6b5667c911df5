#include "definitions/flow_state.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {

TEST_CASE("a flow's state has the text that all releases store") {
    const auto f = [](const FlowState& state, const std::string& text) {
        CHECK(state.text() == text);
        CHECK(FlowState::parse(text).value() == state);
    };
    f(FlowState::live(), "live");
    f(FlowState::building(), "building");
    f(FlowState::stopped("too many groups"), "stopped: too many groups");
    f(FlowState::stopped("stopped: a: b"), "stopped: stopped: a: b");
    f(FlowState::stopped(""), "stopped: ");
    for (const char* other : {"", "Live", "live: yes", "stopped"})
        CHECK(FlowState::parse(other).error().code == Errc::corrupt);
}

}  // namespace weir::apply
