// Repeats a statement for a list of member names, so that a name is written only once.
#pragma once

#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>

// Expands to `statement(name);` for each of up to 64 names. `statement` is a macro.
#define CANOPY_FOR_EACH_NAME(statement, ...) \
  BOOST_PP_SEQ_FOR_EACH(CANOPY_APPLY_TO_NAME, statement, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))
#define CANOPY_APPLY_TO_NAME(repetition, statement, name) statement(name);
