// The kinds of catalog objects (apply/catalog_kind.h). Each is defined in a file of this folder.
#pragma once

#include "apply/catalog_kind.h"

#include <cstddef>
#include <string>

namespace weir::apply {

CatalogKind saved_query_kind();
CatalogKind plain_view_kind();
CatalogKind dashboard_kind();
CatalogKind dashboard_link_kind();
CatalogKind key_kind();
CatalogKind login_kind();
CatalogKind deletion_kind();
// Of the schema registry, in apply/registry.cc.
CatalogKind schema_kind();
CatalogKind subject_kind();
CatalogKind stream_schemas_kind();
CatalogKind connector_kind();
CatalogKind connector_state_kind();
CatalogKind sink_dead_letter_kind();
// Of the directory of shards, in apply/claims.cc.
CatalogKind claim_kind();
CatalogKind claim_epoch_kind();
CatalogKind shard_kind();
CatalogKind alert_kind();
CatalogKind alert_state_kind();
CatalogKind alert_silence_kind();

// A kind with the members revision, id and text, where each put must have the next revision and the same id.
CatalogKind revised_kind(const char* name, const char* noun, const char* nouns, std::size_t count_max);

// How a saved query or a tile is shown: a JSON object. Errors: invalid_argument.
Status check_display(const std::string& text);

}  // namespace weir::apply
