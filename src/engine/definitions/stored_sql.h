// The catalog objects that hold SQL: saved queries, dashboards, plain views and alerts. From format 7 on, each has a
// member with the bindings of its texts (sql/bound_sql.h), which only the server writes:
//
//   {"digest": hex, "replaces": checksum, "texts": [{"part", "bound": BINDING, "earlier": [BINDING]}]}
//   BINDING = {"sql", "columns", "semantics", "tables": [{"name", "columns", "hidden", "has_members", "renamed",
//                                                        "identities", "replaced", "undeclared"}]}
//
// The node that proposes an entry binds; apply only stores. Pure functions.
#pragma once

#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "log/objects.h"
#include "os/digest.h"
#include "sql/bound_sql.h"
#include "sql/joined_row.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

// The member that holds the bindings. It is left out of an object's JSON and of its kind's sys table, and does not
// count towards the kind's bytes_max.
CatalogKind::Member binding_member();
bool is_binding(const CatalogKind::Member& member);
std::optional<std::size_t> binding_place(const CatalogKind& kind);  // nothing: the kind holds no SQL

std::string encode_binding(const sql::BoundSql& bound);
Result<sql::BoundSql> decode_binding(std::string_view text);  // of any text. Errors: invalid_argument

struct StoredText {
    std::string part;  // of a dashboard: `tile "Visits"` or `variable site`
    sql::BoundSql bound;
    std::vector<sql::BoundSql> earlier = {};  // from before renames; a file or a script may still have these
};

struct StoredSql {
    const CatalogKind* kind = nullptr;
    std::string name;
    ObjectBody body = {};
    std::vector<StoredText> texts = {};
    std::optional<os::Digest> digest = {};  // that its tokens carry, if it is not text_digest()

    static StoredSql of(const CatalogKind& kind, std::string_view name, ObjectBody body);
    static std::optional<StoredSql> find(const ObjectMap& objects, const std::string& kind, const std::string& name);
    // With `table`, it may leave out those that do not name that table.
    static std::vector<StoredSql> all(const ObjectMap& objects, std::string_view table = {});

    bool is_bound() const;
    std::string title() const;  // "saved query top"
    // Returns the encoded binding of one of its texts. Empty: it has none.
    std::string binding_of(std::string_view text) const;
    std::map<std::string, std::string> bindings() const;  // the same, by text
    // Returns its text that is or was `wanted` apart from formatting, and that version of it. Null: it has none.
    std::pair<const StoredText*, const sql::BoundSql*> version_like(const sql::BoundSql& wanted) const;

    bool has_tokens() const { return kind->name == log::saved_query_kind_name || kind->name == "dashboard"; }
    // These two need has_tokens(). text_digest() covers `texts` and the parameters, as the tokens of version 0.5 do.
    os::Digest text_digest() const;
    os::Digest token_digest() const { return digest ? *digest : text_digest(); }

    ObjectBody stored() const;  // `body` with `texts` and `digest`
    // These change the object only if it still has `body`. The first keeps its revision and its time.
    log::ObjectPut rebinding() const;
    log::Restated restatement() const;
};

// For apply. Returns whether `next` is a rebinding() of `present`, which may be null. Errors: conflict (it was made of
// another body).
Result<bool> is_rebinding(const CatalogKind& kind, const ObjectBody* present, const ObjectBody& next);
// Returns the put that applies a restatement(), still with the object's present revision. Returns nothing if the object
// has changed since the entry was proposed.
std::optional<log::ObjectPut> restated_object(const ObjectMap& objects, const log::Restated& reader);

// Returns a query over view.db that lists all stored SQL. Columns: kind, name, part, sql, binding.
std::string select_stored_sql();

// What stored SQL can read at one moment: tables, and the plain views over them.
class Relations {
  public:
    using FindView = std::function<std::optional<sql::BoundSql>(const std::string& name)>;
    Relations(sql::FindShape tables, sql::FindStream streams, FindView views)
        : tables_(std::move(tables)), streams_(std::move(streams)), views_(std::move(views)) {}

    const sql::TableShape* find(std::string_view name);  // null: it is unknown, or a view of something unknown
    const sql::BoundSql* view(std::string_view name);    // null: it is no plain view
    sql::BoundSql bind(const sql::BoundSql& text);
    std::optional<sql::Drift> drift(const sql::BoundSql& text);

  private:
    struct Relation {
        std::optional<sql::TableShape> shape;
        std::optional<sql::BoundSql> view;
    };
    const Relation& relation(std::string_view name);
    bool has_other_path(const std::string& table, const std::string& column);

    sql::FindShape tables_;
    sql::FindStream streams_;
    FindView views_;
    std::map<std::string, Relation> known_;  // by name in lower case
    std::size_t depth_ = 0;
};

std::optional<sql::BoundSql> bound_plain_view(const ObjectMap& objects, std::string_view name);  // in any letter case

}  // namespace weir::apply
