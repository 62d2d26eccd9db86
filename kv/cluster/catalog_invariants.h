// The invariants of the catalog, for simulations (framework/base/costly_checks.h).
#ifndef LOCKSTEP_KV_CLUSTER_CATALOG_INVARIANTS_H_
#define LOCKSTEP_KV_CLUSTER_CATALOG_INVARIANTS_H_

#include "kv/cluster/catalog.h"

namespace lockstep::system {

// CHECKs that `after` is consistent, and can follow from `before` by any number of changes.
void CheckCatalogChange(const Catalog& before, const Catalog& after);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CATALOG_INVARIANTS_H_
