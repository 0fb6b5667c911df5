#include "auth/activity.h"

#include <memory>

namespace weir::auth {

Activity::~Activity() {
    for (Named* named = first_; named != nullptr;)
        delete std::exchange(named, named->next.load());
}

Meter& Activity::meter(const std::string& name) {
    std::size_t count = 0;
    for (std::atomic<Named*>* link = &first_;; link = &link->load()->next) {
        const bool is_shared = count++ == meters_max;
        if (link->load() == nullptr) {
            auto made = std::make_unique<Named>();
            made->name = is_shared ? "(others)" : name;
            Named* none = nullptr;
            if (link->compare_exchange_strong(none, made.get())) return made.release()->meter;
        }
        if (is_shared || link->load()->name == name) return link->load()->meter;
    }
}

std::vector<UsageRow> Activity::totals() const {
    std::vector<UsageRow> rows;
    for (const Named* named = first_; named != nullptr; named = named->next)
        rows.push_back({named->name, named->meter.total()});
    return rows;
}

void Activity::note_change(const Caller& caller, std::string_view action, std::string_view object,
                           std::string_view detail) {
    note(caller.role == Role::admin ? AuditKind::admin_change : AuditKind::change, caller, action, object, detail);
}

void Activity::note_refusal(const Caller& caller, std::string_view what, std::string_view reason) {
    note(AuditKind::refusal, caller, "refused", what, reason);
}

void Activity::note_read(const Caller& caller, std::string_view action, std::string_view object) {
    if (audits_reads()) note(AuditKind::read, caller, action, object, {});
}

void Activity::note(AuditKind kind, const Caller& caller, std::string_view action, std::string_view object,
                    std::string_view detail) {
    audit_.add({.kind = kind,
                .time_ms = clock_.wall_ms(),
                .action = std::string(action),
                .key = caller.name,
                .address = caller.peer.substr(0, caller.peer.rfind(':')),
                .object = std::string(object),
                .detail = std::string(detail)});
}

}  // namespace weir::auth
