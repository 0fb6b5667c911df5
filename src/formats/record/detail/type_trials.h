// Tries types on the values of one field, and chooses one (proposal.h).
#pragma once

#include "record/detail/sampled_values.h"
#include "record/proposal.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::record {

// The FORMATs that read most of a field's times. An empty one stands for none.
struct TimeFormats {
    std::string day_first, month_first;    // they are equal unless the order is open
    DateOrder order = DateOrder::unknown;  // the one that the values show
    std::string ordered_date;              // the first value, if it begins with a day or a month
    bool reads_all = false;
    std::string zone{};        // that the abbreviation in the times belongs to
    std::string year_first{};  // reads as many of them, if they are like 26/03/05
};
TimeFormats time_formats_of(const SampledField& field, bool is_table);

// Fills the choices of `column`, and what follows from its values. Notes are appended.
void try_types(const SampledField& field, const SampledValues& sampled, const TimeFormats& formats, DateOrder order,
               const Sample& sample, ProposedColumn& column, std::vector<std::string>& notes);

// Returns the different values that a field has, without the quotes and escapes of JSON.
std::vector<std::string> present_texts(const SampledField& field, bool is_table);

// Returns the words of a name in lower case, with underscores between them: "order_id" for "Order ID" and "orderId".
std::string snake_name(std::string_view label);

}  // namespace weir::record
