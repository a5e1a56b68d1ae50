"""Earlier names of the commands of `service_simulator`."""
