// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.0;

import {Counter} from "../contracts/Counter.sol";

interface Vm {
    function broadcast() external;
    function broadcast(uint256 key) external;
    function envUint(string calldata name, string calldata separator) external view returns (uint256[] memory);
}

/// Deploys through the CREATE2 deployer, and pays the contract from a second account.
contract Deploy {
    Vm constant vm = Vm(address(uint160(uint256(keccak256("hevm cheat code")))));

    function run() external {
        vm.broadcast();
        Counter counter = new Counter{salt: "test"}();
        vm.broadcast(vm.envUint("PRIVATE_KEYS", ",")[1]);
        counter.increment{value: 1 ether}();
    }
}
