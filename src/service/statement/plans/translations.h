// An object that came from the PostgreSQL port keeps its dialect in a plan. So the file's text for it is translated, in
// the time zone that the object was created in, before it is compared.
#pragma once

#include "auth/authenticator.h"
#include "pgsql/translate.h"
#include "statement/plans/pipeline.h"

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

namespace weir::statement {

inline constexpr std::string_view keeps_postgres_meaning =
    "it was created on the PostgreSQL port, and keeps PostgreSQL's meaning";

// Returns the text of its sql::Origin. Empty: it is no translation.
std::string_view origin_of(const PipelineObject& object);

// Owner: the thread that makes the plan. The context and the caller outlive it.
class ListedTranslator {
  public:
    ListedTranslator(const Context& context, const auth::Caller& caller) : context_(context), caller_(caller) {}

    // `origin` is that of the stored object. Nothing: it has none, or the file has a translation already.
    // Errors: invalid_argument, if the text has no meaning in PostgreSQL's SQL.
    Result<std::optional<PipelineObject>> translated(const PipelineObject& listed, std::string_view origin);

  private:
    Status read_relations();

    const Context& context_;
    const auth::Caller& caller_;
    std::vector<pgsql::Relation> relations_;
    std::shared_ptr<const catalog::CatalogSnapshot> snapshot_;  // that they were read from
};

}  // namespace weir::statement
