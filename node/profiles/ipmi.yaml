# For ipmi_exporter. FreeIPMI gives each sensor a state from the BMC's own limits: 0 is nominal, 1 warning, 2 critical.
# A sensor without a reading, as of an empty socket, is absent or has the state NaN, which `>= 0` removes.
name: ipmi
title: IPMI
match: [ipmi_up]
resources:
  # Not a HOST: a BMC responds while its server is down, so it is no evidence about that machine.
  - kind: bmc
    type: EDGE_DEVICE
    discover: max by (job, instance) (ipmi_up)
    name: "BMC {{ $labels.instance }}"
    metrics:
      power_watts: ipmi_dcmi_power_consumption_watts
      temperature_celsius: ipmi_temperature_celsius
      sensors: >-
        count by (job, instance) (
        ipmi_temperature_state >= 0 or ipmi_fan_speed_state >= 0 or ipmi_voltage_state >= 0
        or ipmi_current_state >= 0 or ipmi_power_state >= 0 or ipmi_sensor_state >= 0)
        or 0 * max by (job, instance) (ipmi_up{collector="ipmi"} == 1)
    rules:
      # The scrape succeeds even then. Other collectors do not count, because many BMCs do not support DCMI.
      - name: unreachable
        expr: ipmi_up{collector="ipmi"}
        warning: "== 0"
        for: 5m
        subject: []
        reason: the exporter cannot read the BMC's sensors
        remedy: Read the exporter's log. Check the BMC's power and network, and the module's user, password and driver.
      - name: power-off
        expr: ipmi_chassis_power_state
        warning: "== 0"
        for: 5m
        optional: true
        subject: []
        input: ipmi_chassis_power_state
        reason: the server is powered off
        remedy: Look for the cause with `ipmi-sel`, and start it with `ipmipower --on`.
      - name: no-sensors
        metric: sensors
        warning: "== 0"
        for: 15m
        optional: true
        subject: []
        input: ipmi_up{collector="ipmi"} == 1
        explained_by: [power-off]
        reason: no sensor has a reading
        remedy: Check the module's exclude_sensor_ids, or reset the BMC with `bmc-device --cold-reset`.
      # Sensors often share a name, so the id is part of each subject.
      - name: temperature
        expr: &temperatures ipmi_temperature_state >= 0
        warning: "> 0"
        critical: "> 1"
        for: 3m
        optional: true
        subject: [name, id]
        input: *temperatures
        reason: "the temperature {{ $labels.name }} is beyond the BMC's limit"
        remedy: Check the room's cooling, the airflow and the fans.
      # Some BMCs report the fans and voltages of a server that is powered off as critical.
      - name: fan
        expr: &fans ipmi_fan_speed_state >= 0 unless on (job, instance) ipmi_chassis_power_state == 0
        warning: "> 0"
        critical: "> 1"
        for: 3m
        optional: true
        subject: [name, id]
        input: *fans
        reason: "the speed of the fan {{ $labels.name }} is beyond the BMC's limit"
        remedy: Replace the fan. If it is a slow model, lower the BMC's limit with `ipmi-sensors-config`.
      - name: electrical
        expr: &electrical >-
          (ipmi_voltage_state >= 0 or ipmi_current_state >= 0 or ipmi_power_state >= 0)
          unless on (job, instance) ipmi_chassis_power_state == 0
        warning: "> 0"
        critical: "> 1"
        for: 3m
        optional: true
        subject: [name, id]
        input: *electrical
        reason: "the electrical sensor {{ $labels.name }} is beyond the BMC's limit"
        remedy: Read its value with `ipmi-sensors`, and check the power supplies and the board's battery.
      # FreeIPMI rates an absent option, such as an empty riser slot, as critical.
      - name: component
        expr: &components ipmi_sensor_state{type!~"Entity Presence|Physical Security|Event Logging Disabled"} >= 0
        warning: "> 0"
        critical: "> 1"
        for: 3m
        optional: true
        subject: [name, id]
        input: *components
        reason: "the sensor {{ $labels.name }} ({{ $labels.type }}) reports a fault"
        remedy: Read the details with `ipmi-sensors` and `ipmi-sel`, and check the part and its cables.
      # FreeIPMI rates the next two as critical, although the server keeps working.
      - name: intrusion
        expr: &switches ipmi_sensor_state{type="Physical Security"} >= 0
        warning: "> 0"
        for: 3m
        optional: true
        subject: [name, id]
        input: *switches
        if_present: true
        reason: "the sensor {{ $labels.name }} reports that the chassis was opened"
        remedy: Close the chassis, and reset the sensor in the BMC.
      - name: event-log
        expr: &logs ipmi_sensor_state{type="Event Logging Disabled"} >= 0
        warning: "> 0"
        for: 15m
        optional: true
        subject: [name, id]
        input: *logs
        if_present: true
        reason: "the sensor {{ $labels.name }} reports that the event log is filling up or disabled"
        remedy: Save the output of `ipmi-sel`, and then run `ipmi-sel --clear`.
dashboard:
  title: IPMI
  variables:
    - { name: instance, kind: query, query: 'label_values(ipmi_up, instance)' }
  panels:
    - title: Temperature in °C
      kind: line
      queries:
        - expr: ipmi_temperature_celsius{instance="$instance"}
          legend: "{{name}} {{id}}"
    - title: Fan speed in RPM
      kind: line
      queries:
        - expr: ipmi_fan_speed_rpm{instance="$instance"}
          legend: "{{name}}"
    - title: Power in watts
      kind: line
      queries:
        - expr: ipmi_dcmi_power_consumption_watts{instance="$instance"}
          legend: server
        - expr: ipmi_power_watts{instance="$instance"}
          legend: "{{name}}"
    - title: Voltage
      kind: line
      queries:
        - expr: ipmi_voltage_volts{instance="$instance"}
          legend: "{{name}}"
