// Package cluster runs one node of a cluster and replicates the table of package placement. A single node runs the same code
// as a cluster of one. The package never handles client traffic.
//
// [Node] manages the lifecycle and the membership. [Proposer] changes the table from any node. [Leader] does the work that
// only the Raft leader may do. [Invites], [Rotation], [Links] and [Loads] each do one further job, and assemble.go shows all
// parts with their dependencies. Package peers has the calls that other packages send between nodes.
//
// # Changing the table
//
// The Proposer batches concurrent proposals and sends them to the leader (proposer.go). The leader chooses backends for new
// rooms and commits each batch (commit.go). The call returns after the local table has applied the change.
//
// The Proposer retries until a leader responds, and abandons a call as soon as another node leads, so every proposal must be
// safe to repeat. A retried create uses the same room ID, and a command that changes a row checks the row's epoch. Other
// commands carry a request counter where needed, so that the table can detect duplicates (once.go).
//
// # Joining
//
// A node with neither data nor join addresses forms a new cluster. Any other node sends a join call at each start (join.go).
// The leader pins the node's key, adds its replica as a non-voter and opens its lease (admit.go). If a node's replica is
// corrupt or was removed, the node rejoins with a new replica.
//
// # Node leases
//
// A node may act for the cluster only while it holds its lease (leases.go). A granted renewal is valid for Times.Lease,
// counted from when the node sent it. The leader waits for the longer Times.ExpireAfter, counted from when it received the renewal,
// before it ends the lease (leader.go). The node then loses its backends and locks, and Run returns ErrLeaseOver.
//
// The leader grants a renewal once a majority of the voters has answered requests that it sent after the renewal arrived. A
// deposed leader therefore cannot extend a lease, and no renewal waits for a disk. A new leader treats all leases as renewed at
// its election, or at the voters' last contact with an earlier leader (overlap.go).
//
// # Maintenance
//
// Every second the leader promotes and demotes replicas to keep a healthy set of voters (voters.go). Every minute it removes
// expired rows, keys, invites and nodes (sweep.go). The sweep also raises the feature level once all nodes support a higher
// level. The data of an older version is converted by its first leader (upgrade.go).
//
// # Goroutines
//
// Open binds the ports and starts no goroutines. Run owns all goroutines and waits for them. Proposals run on the goroutines
// of their callers.
package cluster
