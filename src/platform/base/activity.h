// Rows of sys.audit and sys.usage, on their way from a node's memory through the log to view.db.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace weir {

// Each kind has its own limit of rows, so a flood of one does not push out another. The numbers are stored.
enum class AuditKind : std::uint8_t { admin_change = 0, change = 1, refusal = 2, read = 3 };
inline constexpr std::size_t audit_kinds = 4;

struct AuditRow {
    AuditKind kind = AuditKind::admin_change;
    std::int64_t time_ms = 0;  // of the first, if `count` is above 1
    std::string action = {};
    std::string key = {};      // its name; "": none
    std::string address = {};  // of the client, without the port
    std::string object = {};
    std::string detail = {};
    std::int64_t count = 1;
    bool operator==(const AuditRow&) const = default;
};

struct Usage {
    std::uint64_t events = 0, bytes = 0;
    std::uint64_t queries = 0, query_us = 0;
    std::uint64_t throttled = 0;  // times that a sender was refused or made to wait
    bool operator==(const Usage&) const = default;
};

struct UsageRow {
    std::string key;
    Usage usage;
    bool operator==(const UsageRow&) const = default;
};

}  // namespace weir
