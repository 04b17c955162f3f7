// Reads the records of tsv and csv files: splits rows into fields, and finds out which column is
// the key and which the value. record_reader.h describes the formats.
#ifndef FLOTILLA_CLIENT_TOOLKIT_COLUMN_READER_H_
#define FLOTILLA_CLIENT_TOOLKIT_COLUMN_READER_H_

#include <memory>
#include <string_view>

#include "client/toolkit/record_lines.h"
#include "client/toolkit/record_reader.h"

namespace flotilla::toolkit {

// REQUIRES: options.format is kTsv or kCsv, and no line was read yet.
std::unique_ptr<RecordReader> OpenColumns(const RecordOptions& options,
                                          std::unique_ptr<RecordLines> lines);

// Whether a line of tsv has the columns "key" and "value".
bool IsTsvHeader(std::string_view line);
// Whether a line of tsv has the quotes that spreadsheets write around fields. Keys are rarely in
// quotes, and no JSON string has "" or a tab inside.
bool HasSpreadsheetQuotes(std::string_view line);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_COLUMN_READER_H_
