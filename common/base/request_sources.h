// Values of Context::request_source by which our clients tell a store what a request is for.
// Stores that do not know them serve such requests like any other.
#ifndef FLOTILLA_COMMON_BASE_REQUEST_SOURCES_H_
#define FLOTILLA_COMMON_BASE_REQUEST_SOURCES_H_

namespace flotilla {

// The writes of a bulk load, which may become tables.
inline constexpr char kLoadSource[] = "flotilla-load";
// A commit for which no caller waits, because its transaction is decided.
inline constexpr char kDecidedSource[] = "flotilla-txn";

// The transactions with which the command deletes a range. Stores audit them as destructive.
inline constexpr char kRangeDeletionSource[] = "flotilla-delete-range";

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_REQUEST_SOURCES_H_
