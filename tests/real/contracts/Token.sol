// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.31;

import {ERC721} from "@openzeppelin/contracts/token/ERC721/ERC721.sol";

contract Token is ERC721("Token", "TKN") {
    function mint(address owner, uint256 id) external {
        _safeMint(owner, id);
    }

    function _baseURI() internal pure override returns (string memory) {
        return "token:";
    }
}
