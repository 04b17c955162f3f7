// The plans that keep the product's default options; plan.cc draws those with tiny limits.
#ifndef FLOTILLA_TESTS_SIM_DEFAULT_PLANS_H_
#define FLOTILLA_TESTS_SIM_DEFAULT_PLANS_H_

#include <cstdint>
#include <initializer_list>

#include "common/env/random.h"
#include "tests/sim/plan.h"

namespace flotilla::sim {

template <typename T>
T OneOf(env::Random& random, std::initializer_list<T> values) {
  return values.begin()[random.Uniform(values.size())];
}

// The product's default options, as far as a simulation can run with them.
Plan DefaultPlan(uint64_t seed);
// The bound on an outage is promised for default options, so no limit is made tiny.
Plan DrawLasting(uint64_t seed);
void DrawCircumstances(env::Random random, Plan& plan);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_DEFAULT_PLANS_H_
