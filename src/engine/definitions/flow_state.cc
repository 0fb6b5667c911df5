#include "definitions/flow_state.h"

#include "base/concat.h"
#include "base/text.h"

namespace weir::apply {
namespace {

constexpr std::string_view live_text = "live", building_text = "building", stopped_prefix = "stopped: ";

}  // namespace

std::string FlowState::text() const {
    return is_stopped() ? concat(stopped_prefix, reason) : std::string(is_live() ? live_text : building_text);
}

Result<FlowState> FlowState::parse(std::string_view text) {
    if (text == live_text) return live();
    if (text == building_text) return building();
    if (text.starts_with(stopped_prefix)) return stopped(std::string(text.substr(stopped_prefix.size())));
    return make_error(Errc::corrupt, "a stream or view has the unknown state '", printable(text), "'");
}

}  // namespace weir::apply
