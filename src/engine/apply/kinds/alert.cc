// Alerts, their states and their silences. alert/ reads and writes the text; here it is opaque.
#include "apply/kinds/kinds.h"

namespace weir::apply {

CatalogKind alert_kind() {
    CatalogKind kind = revised_kind("alert", "definition of an alert", "alerts", 200);
    kind.is_claimed = true;
    return kind;
}

CatalogKind alert_state_kind() {
    return revised_kind("alert_state", "state of an alert", "states of alerts", 2'000);
}

CatalogKind alert_silence_kind() {
    return revised_kind("alert_silence", "silence", "alerts with silences", 1'000);
}

}  // namespace weir::apply
