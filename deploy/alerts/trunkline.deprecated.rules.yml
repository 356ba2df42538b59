# Prometheus recording rules that keep the metric names of release 06d001e9, for dashboards and alerts that use them.
# UPGRADING.md shows how to load them, and how to keep two renamed labels.
groups:
  - name: trunkline-deprecated
    rules:
      - record: trunkline_edge_guests
        expr: trunkline_edge_remote_sessions
      - record: trunkline_edge_instances_gone_total
        expr: trunkline_edge_backends_gone_total
      - record: trunkline_edge_joins_without_instance_total
        expr: trunkline_edge_joins_without_backend_total
      - record: trunkline_edge_routes
        expr: trunkline_edge_flows
      - record: trunkline_edge_routes_broken_total
        expr: trunkline_edge_flows_broken_total
      - record: trunkline_edge_state_hold_longest_seconds
        expr: trunkline_edge_room_hold_longest_seconds
      - record: trunkline_edge_state_hold_seconds_total
        expr: trunkline_edge_room_hold_seconds_total
      - record: trunkline_edge_state_holds_total
        expr: trunkline_edge_room_holds_total
      - record: trunkline_edge_states_created_total
        expr: trunkline_edge_rooms_created_total
      - record: trunkline_edge_states_released_total
        expr: trunkline_edge_rooms_released_total
      - record: trunkline_edge_unknown_states_limited_total
        expr: trunkline_edge_unknown_rooms_limited_total
      - record: trunkline_enrolments_refused_total
        expr: trunkline_node_joins_rejected_total
      - record: trunkline_enrolments_total
        expr: trunkline_node_joins_total
      - record: trunkline_link_routes
        expr: trunkline_link_flows
      - record: trunkline_sessions_expired_total
        expr: trunkline_leases_expired_total
      - record: trunkline_table_node_sessions
        expr: trunkline_table_node_leases
      - record: trunkline_table_states
        expr: trunkline_table_rooms
      - record: trunkline_table_instances
        expr: sum without (status) (label_replace(trunkline_table_backends, "state", "$1", "status", "(.*)"))
      # An upper bound: the bodies of create requests share --buffer-memory with the queues of connections.
      - record: trunkline_create_body_bytes
        expr: trunkline_buffer_bytes
      # Always 0: nodes do not end a connection because of its age.
      - record: trunkline_node_port_aged_total
        expr: 0 * trunkline_node_port_accepted_total
