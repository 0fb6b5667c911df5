// The data files of an Iceberg table: reading their rows, and choosing those to merge.
#pragma once

#include "adapters/file_store.h"
#include "adapters/files/manifests.h"
#include "parquet/values.h"

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

namespace weir::adapters {

// A value for each of the sink's fields, found by id. It is NULL if the file lacks the field.
using OnPlainRow = std::function<Status(std::span<const parquet::PlainValue>)>;

// Errors of both: corrupt, io, and those of `on_row`.
Status read_data_file(std::string_view bytes, const std::vector<parquet::Field>& fields, const OnPlainRow& on_row);
Status read_data_file(FileStore& store, const StoredFile& file, const std::string& scratch_dir,
                      const std::vector<parquet::Field>& fields, const OnPlainRow& on_row);

// Keeps the first files that fit into one commit, and at least one. Returns their size.
std::int64_t cut_to_one_commit(std::vector<OwnFile>& files);
// As many as one commit rewrites, of files that have one day each.
std::vector<OwnFile> choose_small_files(std::vector<OwnFile> files, std::int32_t today);

}  // namespace weir::adapters
