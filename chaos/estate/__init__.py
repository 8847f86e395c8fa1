"""A small company on one machine, monitored by three Bellwether nodes. Run it with `scripts/estate`."""
